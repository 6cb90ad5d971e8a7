"""A running agent follows a step of the system clock and reloads its team file."""

import json
import logging
import os
import signal
import socket
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from dgorl.live.agent.process import Setup, run
from dgorl.live.team_file import TeamFile
from dgorl.live.transport.network import make_transport
from dgorl.live.transport.transport import NetworkTransport
from dgorl.protocol.bundles.keys import Key, generate, make_key
from dgorl.protocol.journal.read import contents
from tests.support.live.bench import Bench
from tests.support.live.ports import free_port

TEAM = "team: lab\ninsecure: true\nperiod: 0.05\ntransport: {multicast: false, addresses: {r1: 'tcp/127.0.0.1:0'}}\n"


class Running:
    """Runs the agent r1 in the main thread, while a script acts on it from another thread."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> None:
        self.folder, self._monkeypatch, self._caplog = folder, monkeypatch, caplog
        caplog.set_level(logging.INFO, "dgorl.agent")

    def write_team(self, text: str) -> None:
        (self.folder / "team.yaml").write_text(TEAM + text)

    def estimates(self) -> list[dict]:
        return [json.loads(line) for line in (self.folder / "out").read_text().split("\n")[:-1]]

    def events(self, start: str) -> list[dict]:
        return [getattr(r, "fields", {}) for r in list(self._caplog.records) if r.getMessage().startswith(start)]

    def wait(self, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + 60.0
        while not condition():
            assert time.monotonic() < deadline, self._caplog.text
            time.sleep(0.01)

    def play(self, script: Callable[[], None], **options: object) -> None:
        def act() -> None:
            self.wait(self.estimates)
            try:
                script()
            finally:
                os.kill(os.getpid(), signal.SIGTERM)

        with (self.folder / "out").open("wb") as out, ThreadPoolExecutor(1) as pool:
            self._monkeypatch.setattr(sys, "stdout", out)
            acting = pool.submit(act)
            team = TeamFile.read(self.folder / "team.yaml")
            run(Setup("r1", team, self.folder / "r1.journal", synchronous="normal", **options))
            self._monkeypatch.undo()
            acting.result()


@pytest.fixture
def running(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> Running:
    return Running(tmp_path, monkeypatch, caplog)


@pytest.mark.parametrize(("step", "sessions", "epochs"), [(86_400.0, 2, 1), (-600.0, 2, 2), (0.5, 1, 1)])
def test_a_shared_clock_follows_a_step(
    running: Running, monkeypatch: pytest.MonkeyPatch, step: float, sessions: int, epochs: int
) -> None:
    def script() -> None:
        real = time.time
        monkeypatch.setattr(time, "time", lambda: real() + step)
        running.wait(lambda: abs(running.estimates()[-1]["stamp"] - time.time()) < 0.4)

    running.write_team("robots: [r1, r2]")
    running.play(script)
    joined = running.events("joined")
    assert (len(joined), len({fields["epoch"] for fields in joined})) == (sessions, epochs)
    assert sum(line["final"] for line in running.estimates()) == 1


def test_sighup_reloads_a_valid_team_file_and_survives_an_invalid_one(running: Running) -> None:
    def reload(text: str, event: str, count: int) -> None:
        running.write_team(text)
        os.kill(os.getpid(), signal.SIGHUP)
        running.wait(lambda: len(running.events(event)) == count)

    def script() -> None:
        reload("robots: [r1, r2", "the team file was not reloaded", 1)
        reload("robots: [r1, r2, r3]", "the team file was reloaded", 1)
        assert len(running.events("joined")) == 1
        reload("robots: [r1, r3]\nwindow: 10", "joined", 2)

    running.write_team("robots: [r1, r2]")
    running.play(script)
    assert running.events("the team file was reloaded") == [
        {"added": ["r3"], "estimator_restarts": False},
        {"added": [], "estimator_restarts": True},
    ]
    runs = [run_record.run for run_record in contents(running.folder / "r1.journal").runs]
    assert [(run.robots, run.settings.get("window")) for run in runs] == [
        (("r1", "r2", "r3"), None),
        (("r1", "r3"), 10),
    ]


def test_a_reload_ends_the_links_of_a_changed_key(running: Running) -> None:
    own = make_key(running.folder / "r1.key")
    old, new = generate(), generate()
    addresses = {"r1": f"tcp/127.0.0.1:{free_port()}"}

    def write_team(key: Key) -> TeamFile:
        robots = {"r1": {"key": own.public}, "r2": {"key": key.public}}
        team = {"team": "lab", "period": 0.05, "robots": robots, "transport": {"addresses": addresses}}
        (running.folder / "team.yaml").write_text(json.dumps(team))
        return TeamFile.read(running.folder / "team.yaml")

    def connect(team: TeamFile, key: Key) -> closing[NetworkTransport]:
        transport = make_transport("lab", "r2", team.network_for(key), time.time, running.folder, ("r1", "r2"))
        transport.join()
        return closing(transport)

    def script() -> None:
        with connect(first, old) as revoked:
            running.wait(revoked.present)
            second = write_team(new)
            os.kill(os.getpid(), signal.SIGHUP)
            running.wait(lambda: len(running.events("joined")) == 2)
            with connect(second, new) as replacement:
                running.wait(replacement.present)
                revoked.poll()
                replacement.poll()
                running.wait(replacement.poll)
                assert (revoked.present(), revoked.poll()) == (set(), [])

    first = write_team(old)
    running.play(script, key=running.folder / "r1.key")


def test_predictions_are_published_between_estimates(running: Running) -> None:
    def predictions() -> list[dict]:
        return [line for line in running.estimates() if line["type"] == "prediction"]

    running.write_team("robots: [r1, r2]")
    running.play(lambda: running.wait(lambda: len(predictions()) >= 5), predict_rate=100.0)
    stamps = [line["stamp"] for line in predictions()]
    assert stamps == sorted(set(stamps))
    assert running.estimates()[-1]["final"]


def test_peers_discard_the_future_data_of_a_clock_that_was_set_back(tmp_path: Path) -> None:
    with Bench(tmp_path) as bench:
        team = bench.team("robots: [r1, r2]\nclock: shared")  # By default, that data is corrected and used.
        bench.start("r1", team)
        bench.offsets["r2"] = 20.0
        wrong = bench.start("r2", team).journal.epoch
        bench.run(4.0)
        bench.agents.pop("r2").close()
        for file in tmp_path.glob("r2.journal*"):
            file.unlink()
        bench.offsets["r2"] = 0.0
        second = bench.start("r2", team)
        second.retire([wrong])
        right = second.journal.epoch
        bench.run(24.0)
        assert second.journal.epoch == right
    for report in bench.reports.values():
        assert f"r2:{right:016x}" in report.data
        assert f"r2:{wrong:016x}" not in report.data


@pytest.mark.slow
@pytest.mark.parametrize("settings", [{}, {"window": 10}], ids=["same settings", "new session"])
def test_a_reload_during_a_stuck_handshake_rejoins_the_network(running: Running, settings: dict[str, int]) -> None:
    """A peer that does not encrypt leaves a TLS handshake unanswered, and the closing session then keeps its port."""
    own, peer = make_key(running.folder / "r1.key"), generate()
    robots = {"r0": {"key": peer.public}, "r1": {"key": own.public}}  # A robot dials those before it.
    peer_port = free_port()
    addresses = {"r0": f"tcp/127.0.0.1:{peer_port}", "r1": f"tcp/127.0.0.1:{free_port()}"}

    def write_team(*, encrypt: bool, **changed: int) -> TeamFile:
        transport = {"addresses": addresses, "encrypt": encrypt}
        team = {"team": "lab", "period": 0.05, "robots": robots, "transport": transport, **changed}
        (running.folder / "team.yaml").write_text(json.dumps(team))
        return TeamFile.read(running.folder / "team.yaml")

    def script() -> None:
        with socket.create_server(("127.0.0.1", peer_port)) as silent:
            silent.settimeout(60.0)
            with silent.accept()[0]:
                plain = write_team(encrypt=False, **settings)
                os.kill(os.getpid(), signal.SIGHUP)
                running.wait(lambda: running.events("the team file was"))
                assert not running.events("the team file was not reloaded")
                running.wait(lambda: len(running.events("joined")) == 1 + len(settings))
        transport = make_transport("lab", "r0", plain.network_for(peer), time.time, running.folder, ("r0", "r1"))
        transport.join()
        with closing(transport):
            running.wait(transport.present)

    write_team(encrypt=True)
    running.play(script, key=running.folder / "r1.key")
