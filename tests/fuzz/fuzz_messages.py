"""Coverage-guided fuzzing of the network message decoders (needs `pip install atheris`).

Usage: python tests/fuzz/fuzz_messages.py -max_total_time=60 [CORPUS_FOLDER]

The first byte selects whether the rest is a raw payload or the body of a message or bundle. A body is put in a valid
envelope, so that it passes the signature check. An exception counts as a crash, and so does a bundle that changes when
it is encoded and decoded again.
"""

import sys
from pathlib import Path

import atheris

with atheris.instrument_imports(include=["dgorl.protocol.bundles", "dgorl.live"]):
    from dgorl.live.gossip.gossip import Gossip
    from dgorl.live.gossip.messages import Bundles, Digest, Requests, write
    from dgorl.protocol.bundles.bundle import Bundle
    from dgorl.protocol.bundles.envelope import Rejected, unwrap, wrap
    from dgorl.protocol.bundles.keys import UNSIGNED, Roster
    from dgorl.protocol.bundles.wire import LIMITS, encode, open_sealed, seal

from dgorl.measurements import Bearing, ClockReading, Displacement, Odometry, Range, Rssi
from dgorl.protocol.bundles.bundle import segment_epoch

ROSTER = Roster("t", {"r1": None, "r2": None, "r3": None}, insecure=True)
CONFIGURATION = bytes(8)
CHANNELS = ("digest", "requests", "bundles", "bundle")
HEADER = ("t", "r2", 7, 1.0, 0, CONFIGURATION)
COVARIANCE = (1.0, 0.0, 0.0, 1.0, 0.0, 1.0)


def example_bundle(number: int) -> Bundle:
    """Return a bundle with odometry, RSSI, range, bearing and clock measurements."""
    epoch = segment_epoch(7, 0)
    return Bundle(
        "t", "r2", 7, number, 0, 1.5,
        (Odometry("r2", 0.0, 0.25, 0.5, 0.1, epoch), Displacement("r2", 0.25, 0.5, 0.5, 0.1, 0.2, COVARIANCE, epoch)),
        (Rssi("r1", "r2", 0.5, -60.5), Range("r2", "r3", 0.5, 1.5, 0.1, 5), Bearing("r2", "r3", 0.5, 1.5, 0.1)),
        (ClockReading("r2", 7, "r1", 1, 0.5, 0.75),),
    )  # fmt: skip


KNOWN = seal(example_bundle(0), UNSIGNED)


def fuzz_one_input(data: bytes) -> None:
    """Process one fuzzer input."""
    kind, rest = data[0] if data else 0, data[1:]
    channel = CHANNELS[kind % 4]
    payload = rest if kind & 4 else wrap("bundle" if channel == "bundle" else channel, rest, UNSIGNED)
    if channel == "bundle":
        try:
            bundle = open_sealed(payload, ROSTER).bundle
        except Rejected:
            return
        assert repr(open_sealed(seal(bundle, UNSIGNED).data, ROSTER).bundle) == repr(bundle)
        return
    gossip = Gossip("r1", 1, ROSTER, UNSIGNED, CONFIGURATION)
    gossip.restore([KNOWN], [], 1.0)
    messages = [*gossip.receive(channel, "r2", payload, 1.1).send]
    for step in range(8):
        messages += gossip.tick(1.2 + 0.2 * step)
    assert all(len(payload) <= LIMITS.message for _, payload in messages)
    assert sum(map(len, messages)) < 1000


def seeds() -> list[bytes]:
    """Return one valid input of each kind."""
    sealed = seal(example_bundle(1), UNSIGNED).data
    digest = write(Digest(*HEADER, [("r2", 7, [0, 3]), ("r3", 5, [2, 9])], ["r1", "r3"]), UNSIGNED)
    requests = write(Requests(*HEADER, [("r1", [("r2", 7, [0, 3])])]), UNSIGNED)
    bundles = write(Bundles(*HEADER, [sealed]), UNSIGNED)
    payloads = [digest, requests, bundles, sealed]
    bodies = [unwrap(payload, LIMITS.message)[1] for payload in payloads]
    assert bodies[3] == encode(example_bundle(1))
    return [bytes([k]) + body for k, body in enumerate(bodies)] + [bytes([4 + k]) + p for k, p in enumerate(payloads)]


if __name__ == "__main__":
    for k, seed in enumerate(seeds()):
        fuzz_one_input(seed)
        if Path(sys.argv[-1]).is_dir():
            (Path(sys.argv[-1]) / f"seed{k}").write_bytes(seed)
    atheris.Setup(sys.argv, fuzz_one_input)
    atheris.Fuzz()
