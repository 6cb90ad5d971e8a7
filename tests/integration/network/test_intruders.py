"""A foreign peer on the network cannot affect real agents, and receives nothing under TLS."""

import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.report import Report
from dgorl.live.transport.zenoh import BURST, RATE, open_session
from dgorl.measurements import start_priors
from dgorl.protocol.bundles.keys import load_key
from dgorl.protocol.journal.recompute import recompute
from dgorl.protocol.journal.schema import read_data_column
from dgorl.replay import replay
from dgorl.tools.fleet.fleet import Fleet
from dgorl.tools.fleet.results import check, reports_of
from tests.integration.network.test_zenoh import addresses
from tests.support.live import certificates
from tests.support.live.intruder import Intruder
from tests.support.live.ports import free_port
from tests.support.live.real_team import STARTUP_REJECTIONS, agents, play, prepare, simulated

pytestmark = pytest.mark.long


def rejections(report: Report) -> Counter[str]:
    """Return an agent's rejection counts, without those that are normal at startup."""
    return Counter({reason: count for reason, count in report.rejected.items() if reason not in STARTUP_REJECTIONS})


def prepare_unencrypted(fleet: Fleet) -> None:
    """Prepare a team whose links anybody can use, so that only the signatures protect it."""
    prepare(fleet, addresses=addresses(*fleet.log.robots), encrypt=False)


def test_messages_from_a_non_member_are_counted_and_change_nothing(tmp_path: Path) -> None:
    fleet = simulated(tmp_path, seconds=9.0, settle=4.0)
    prepare_unencrypted(fleet)
    victim, *others = reversed(fleet.log.robots)

    def command(robot: str) -> list[str]:
        return [*fleet.command(robot), "--local", f"tcp/127.0.0.1:{free_port()}"]

    with agents(fleet, command) as processes:
        recorded = load_key(fleet.folder / f"{victim}.key")
        intruder = Intruder(TeamFile.read(fleet.folder / "team.yaml"), victim, recorded)
        try:
            for stamp in play(fleet, processes):
                intruder.volley()
                for robot in fleet.log.robots:
                    intruder.send_measurements(robot, stamp)
            intruder.too_large()
        finally:
            intruder.close()

    reports = reports_of(fleet)
    assert min(intruder.expected_rejections.values()) >= 5
    for robot in others:
        assert rejections(reports[robot][-1]) == intruder.expected_rejections
    assert rejections(reports[victim][-1]) == {"unknown robot": intruder.expected_rejections["unknown robot"]}

    # The non-member has no effect: all bundles match the log, and the final estimates match a replay exactly.
    result = check(fleet, reports)
    assert (result.robots, result.data, result.estimates) == (fleet.log.robots, True, True), result.differences
    *_, last = replay(fleet.log, fleet.configuration, initial="known")
    assert last.stamp == fleet.last
    for robot, estimate in result.last.items():
        assert estimate.peers == last.estimates[robot].peers
        for report in reports[robot][-3:]:
            assert [name for name, _ in sorted(read_data_column(report.data))] == list(fleet.log.robots)
            arguments = (report.data, report.stamp, robot, fleet.configuration, start_priors(fleet.starts))
            assert report.peers == recompute([fleet.journal(robot)], *arguments).peers


@pytest.mark.slow
def test_agents_survive_a_flood(tmp_path: Path) -> None:
    """Updates continue, the rate limit bounds the queued messages, and afterwards all agents have all data."""
    fleet = simulated(tmp_path, seconds=9.0, settle=10.0)  # extra time for a busy machine
    prepare_unencrypted(fleet)
    victim, *others = reversed(fleet.log.robots)
    recorded = load_key(fleet.folder / f"{victim}.key")
    started = time.monotonic()
    with agents(fleet) as processes, ThreadPoolExecutor(1) as pool:
        intruder = Intruder(TeamFile.read(fleet.folder / "team.yaml"), victim, recorded)
        try:
            playback = play(fleet, processes)
            next(playback)
            flood = pool.submit(intruder.flood, 10_000.0, 5.0)
            for _ in playback:
                pass
            sent = flood.result()
        finally:
            intruder.close()
    elapsed = time.monotonic() - started

    reports = reports_of(fleet)
    expected_updates = (fleet.last - fleet.first) / fleet.configuration.period
    most_queued = (len(fleet.log.robots) - 1) * (BURST + RATE * elapsed)
    for robot in others:
        rejected = rejections(reports[robot][-1])
        assert rejected.keys() <= {"too fast", "malformed", "bad signature"}
        assert 1000 < sum(rejected.values()) < sent, "the sender's connection dropped the remaining messages"
        assert rejected["too fast"] > 0.9 * sum(rejected.values())
        assert len(reports[robot]) > expected_updates / 2
        assert reports[robot][-1].traffic.received_messages <= most_queued
    result = check(fleet, reports)
    assert (result.robots, result.data, result.estimates) == (fleet.log.robots, True, True), result.differences


@pytest.mark.slow
def test_under_tls_a_non_member_receives_nothing(tmp_path: Path) -> None:
    fleet = simulated(tmp_path, seconds=4.0, settle=3.0)
    endpoints = addresses(*fleet.log.robots, protocol="tls")
    files = {"authority": "ca.pem", "certificate": "{robot}.pem", "key": "{robot}.key.pem"}
    prepare(fleet, addresses=endpoints, tls=files)
    certificates.make(tmp_path, fleet.log.robots)
    intercepted: list[str] = []
    settings = {
        "mode": "peer",
        "listen/endpoints": [],
        "connect/endpoints": list(endpoints.values()),
        "connect/timeout_ms": -1,
        "connect/exit_on_failure": False,
        "scouting/multicast/enabled": False,
        "transport/link/tls/root_ca_certificate": str(tmp_path / "ca.pem"),
        "transport/link/tls/verify_name_on_connect": False,
    }
    with agents(fleet) as processes, open_session(settings) as intruder:
        intruder.declare_subscriber("**", lambda sample: intercepted.append(str(sample.key_expr)))
        for _ in play(fleet, processes):
            intruder.put("dgorl/fleet/r9/bundles", b"nonsense")
            assert intruder.info.peers_zid() == []
    reports = reports_of(fleet)
    result = check(fleet, reports)
    assert (result.data, result.estimates) == (True, True), result.differences
    assert all(
        len(read_data_column(robot_reports[-1].data)) == len(fleet.log.robots) for robot_reports in reports.values()
    )
    assert all(rejections(robot_reports[-1]) == {} for robot_reports in reports.values())
    assert set(intercepted) == {"dgorl/fleet/r9/bundles"}  # only its own messages
