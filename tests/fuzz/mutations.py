"""Send mutated copies of real messages to one robot's gossip layer, and count the rejections by reason.

    python -m tests.fuzz.mutations --messages 1000000

Messages of two simulated robots are delivered to a third with bytes flipped, deleted, duplicated or copied from other
messages. The receiver must not raise an exception, change its state or use more and more memory.
"""

import argparse
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from random import Random

from dgorl.live.gossip.gossip import Reaction
from dgorl.live.gossip.writer import Outgoing
from tests.support.team_network import Network, Robot

SPACING = 0.1
"""Seconds between two messages. This stays below the rate limit, so every message is examined."""
RECORDED_S = 5.0
"""How long the original messages are recorded, in seconds."""

Message = tuple[str, str, bytes]
"""The channel, the sender and the payload."""


def mutations(messages: Sequence[Message], count: int, seed: int) -> Iterator[Message]:
    """Yield up to ``count`` messages with one to four mutations each. Unchanged messages are skipped."""
    random = Random(seed)
    for _ in range(count):
        channel, sender, payload = random.choice(messages)
        changed = bytearray(payload)
        for _ in range(random.randint(1, 4)):
            at = random.randrange(len(changed))
            match random.randrange(4):
                case 0:
                    changed[at] ^= 1 << random.randrange(8)
                case 1:
                    del changed[at : at + random.randint(1, 20)]
                case 2:
                    changed[at:at] = changed[at : at + random.randint(1, 20)]
                case 3:
                    other = random.choice(messages)[2]
                    changed[at : at + 20] = other[at : at + 20]
            changed = changed or bytearray(b"\0")
        if bytes(changed) != payload:
            yield channel, sender, bytes(changed)


def record_messages(network: Network, robot: str) -> list[Message]:
    """Run the network for ``RECORDED_S`` seconds, and return the messages that the other robots sent."""
    sent: list[tuple[str, Outgoing]] = []
    network.taps.append(lambda sender, out: sent.append((sender, out)))
    network.run(RECORDED_S)
    network.taps.pop()
    return [(out.channel, sender, out.payload) for sender, out in sent if sender != robot]


def deliver(robot: Robot, messages: Iterator[Message], now: float) -> Counter[str]:
    """Deliver the messages, assert that none causes a reaction, and return the rejection counts by reason."""
    before = Counter(robot.gossip.rejected)
    for k, (channel, sender, payload) in enumerate(messages):
        assert robot.gossip.receive(channel, sender, payload, now + SPACING * k) == Reaction(), (channel, payload)
    return Counter({str(reason): count for reason, count in (robot.gossip.rejected - before).items()})


def resident() -> float:
    """Return the resident memory of this process in MB. This works only on Linux."""
    status = Path("/proc/self/status").read_text()
    return int(status.partition("VmRSS:")[2].split()[0]) / 1024


def main() -> None:
    """Send the messages in ten batches, and print the rejection count and the memory use after each."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--messages", type=int, default=1_000_000)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    network = Network(3, signed=True)
    network.start(*network.names)
    network.run(6.0)
    messages, robot = record_messages(network, "r1"), network.robots["r1"]
    holdings, counted, now = robot.gossip.holds(), Counter[str](), network.now
    batch_size = max(options.messages // 10, 1)
    print(f"{len(messages)} messages recorded; {resident():.1f} MB")
    start_time = time.process_time()
    for k in range(-(-options.messages // batch_size)):
        count = min(batch_size, options.messages - k * batch_size)
        counted += deliver(robot, mutations(messages, count, options.seed + k), now)
        now += SPACING * count
        print(
            f"{counted.total()} rejected, {resident():.1f} MB, {time.process_time() - start_time:.0f} s of CPU",
            flush=True,
        )
    assert robot.gossip.holds() == holdings
    for reason, number in counted.most_common():
        print(f"{reason:20} {number}")


if __name__ == "__main__":
    main()
