"""Tags among anchors run live: each with an agent of its own, or all through one gateway."""

import json
from dataclasses import replace
from math import dist
from types import SimpleNamespace

import numpy as np
import pytest

import dgorl
from dgorl import WORLD, Height, Range, Status
from dgorl.cli.watch_table import tables
from dgorl.errors import ConfigurationError
from dgorl.live.telemetry.observer import Observer
from dgorl.live.telemetry.snapshot import snapshot
from dgorl.live.telemetry.telemetry import TelemetryWriter
from dgorl.live.transport.transport import TELEMETRY, Received
from dgorl.protocol.bundles.bundle import Bundle
from dgorl.protocol.bundles.envelope import Rejected
from dgorl.protocol.bundles.keys import UNSIGNED
from dgorl.protocol.bundles.wire import open_sealed, seal
from dgorl.tools.diagnostics.journal import check_journal
from tests.support.live.bench import Bench

ANCHORS = {"a1": [0.0, 0.0, 2.4], "a2": [9.0, 0.0, 2.4], "a3": [9.0, 7.0, 2.4], "a4": [0.0, 7.0, 2.4]}
PLACES = {"badge": (3.0, 2.0, 1.2), "cart": (6.0, 5.0, 0.4)}
SITE = f"beacons: {ANCHORS}\nodometry: {{badge: none, cart: none}}\nantennas: {{badge: [0, 0, 1.2]}}\n"


@pytest.fixture
def bench(tmp_path):
    with Bench(tmp_path) as created:
        yield created


def measure(bench, agents, seconds=4.0):
    """Feed the ranges of each tag to the agent that ``agents`` names for it."""
    rng = np.random.default_rng(0)
    for _ in range(round(4 * seconds)):
        for tag, agent in agents.items():
            common = {"stamp": bench.air.now} | ({"from": tag} if agent == WORLD else {})
            if tag == "cart":
                bench.feed(agent, type="height", z=0.4, **common)
            for name, at in ANCHORS.items():
                bench.feed(agent, type="range", peer=name, range=dist(at, PLACES[tag]) + rng.normal(0, 0.03), **common)
        bench.run(0.25, driving=False)


def test_the_agent_of_a_tag_reports_its_position_among_the_anchors(bench):
    agent = bench.start("badge", bench.team(f"robots: [badge]\n{SITE}"))
    measure(bench, {"badge": "badge"})
    report, prediction = bench.reports["badge"], agent.latest.predict(4.2)
    for line in (report, prediction):
        assert (line.robot, line.frame, line.team_frame_status, line.team_pose.z) == ("badge", WORLD, "valid", 1.2)
        assert dist(line.team_pose.pose[:2], PLACES["badge"][:2]) < 0.3
    assert not report.faults
    assert agent.latest.predict(20.0).team_pose is None
    *_, tick = dgorl.localize(dgorl.open(bench.folder / "badge.journal"))
    assert tuple(tick.estimates[WORLD]["badge"].pose) == tuple(report.peers["badge"].pose)


def test_a_gateway_locates_many_tags_and_its_journal_replays(bench):
    bench.start(WORLD, bench.team(SITE))
    measure(bench, dict.fromkeys(PLACES, WORLD))
    peers = bench.reports[WORLD].peers
    *_, tick = dgorl.localize(dgorl.open(bench.folder / "world.journal"))
    for tag, place in PLACES.items():
        assert peers[tag].status is Status.POSITION
        assert dist((*peers[tag].pose[:2], peers[tag].z), place) < 0.3
        assert tuple(tick.estimates[WORLD][tag].pose) == tuple(peers[tag].pose)
    assert any("fit the positions" in each.what for each in check_journal(bench.folder / "world.journal"))


def test_a_gateway_a_tag_and_a_robot_share_their_measurements(bench):
    team = bench.team(f"robots: [world, badge, r1]\n{SITE}")
    agents = [bench.start(name, team) for name in team.robots]
    measure(bench, {"badge": "badge", "cart": WORLD}, seconds=6.0)
    for name in (WORLD, "badge"):
        assert {peer.status for peer in bench.reports[name].peers.values()} == {Status.POSITION}
    assert "world:" in bench.reports["r1"].data
    assert not any(agent.failures for agent in agents)


@pytest.mark.parametrize(
    ("agent", "line", "words"),
    [
        (WORLD, {"type": "range", "peer": "a1", "range": 2.0}, "needs `from`"),
        (WORLD, {"type": "range", "peer": "a1", "range": 2.0, "from": 7}, "needs `from`"),
        (WORLD, {"type": "range", "peer": "a1", "range": 2.0, "from": "badg"}, "did you mean `badge`"),
        (WORLD, {"type": "range", "peer": "a1", "range": 2.0, "from": "r1"}, "no tag or beacon"),
        (WORLD, {"type": "yaw_rate", "yaw_rate": 0.1, "from": "badge"}, "only the ranges and heights"),
        ("r1", {"type": "range", "peer": "a1", "range": 2.0, "from": "badge"}, "--robot world"),
        ("r1", {"type": "range", "peer": "world", "range": 2.0}, "not in the team file"),
    ],
)
def test_a_line_with_the_wrong_sender_is_refused(bench, agent, line, words):
    running = bench.start(agent, bench.team(f"robots: [world, r1]\n{SITE}"))
    assert words in running.take_line(json.dumps(line | {"stamp": 0.0}).encode(), 0.0).what


@pytest.mark.parametrize("sender", ["0x1A2B", 7, None, ["uwb", 0], "r2"])
def test_a_sender_that_is_no_third_member_is_ignored(bench, sender):
    agent = bench.start("r1", bench.team("robots: [r1, r2]"))
    bench.feed("r1", type="range", stamp=0.0, peer="r2", range=2.0, **{"from": sender})
    assert len(agent.waiting()) == 1


def test_an_unknown_key_is_reported_once_and_its_line_is_used(bench):
    agent = bench.start("r1", bench.team("robots: [r1, r2]"))
    for k in range(3):
        bench.feed("r1", type="range", stamp=0.0, peer="r2", range=2.0 + k, sigm=0.1, **{"from": "r1"})
    ((warning, _),) = agent.warnings
    assert warning == "the key `sigm` of range lines is unknown and not used; did you mean `sigma`?"
    assert len(agent.waiting()) == 3


def test_only_the_gateway_may_speak_for_others_and_only_for_tags_and_anchors(bench):
    roster = bench.team(f"robots: [world, r1]\n{SITE}").roster
    ranges = Range("badge", "a1", 1.0, 2.0), Range("a2", "cart", 1.0, 3.0)
    bundle = Bundle("lab", WORLD, 1, 0, 0, 1.0, readings=ranges, heights=(Height("cart", 1.0, 0.4),))
    assert open_sealed(seal(bundle, UNSIGNED).data, roster).bundle == bundle
    with pytest.raises(Rejected, match="only the measurements of tags and beacons"):
        open_sealed(seal(replace(bundle, readings=(Range("r1", "a1", 1.0, 2.0),)), UNSIGNED).data, roster)


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("robots: [world]\nodometry: {badge: none}", "without surveyed anchors"),
        (f"robots: [world]\nbeacons: {ANCHORS}", "has no tag"),
        (f"robots: [badge]\nclock: estimated\n{SITE}", "needs `clock: shared`"),
    ],
)
def test_a_team_file_says_what_a_gateway_or_a_tag_lacks(bench, text, words):
    with pytest.raises(ConfigurationError, match=words):
        bench.team(text)


def test_the_monitor_and_the_live_page_show_the_anchors(bench):
    pytest.importorskip("bokeh")
    from dgorl.cli.browser import team_snapshot

    bench.start(WORLD, team := bench.team(SITE))
    measure(bench, {"badge": WORLD})
    message = TelemetryWriter("lab", WORLD, 1, team.configuration_hash, UNSIGNED).write(
        bench.reports[WORLD], {}, "none", 4.0
    )
    observer = Observer(team.roster)
    observer.take([Received(channel=TELEMETRY, sender=WORLD, payload=message, at=4.0)])
    state = snapshot(team, observer, {WORLD}, 4.0)
    assert any("a3 (9, 7)" in str(part) for part in tables(state, None).renderables)
    view = team_snapshot(SimpleNamespace(team=team, watch=observer, state=lambda: state))["egos"][WORLD]
    assert (view["is_body_frame"], view["anchors"]["a3"], view["peers"]["badge"]["is_tag"]) == (False, [9, 7], True)
    assert dist(view["peers"]["badge"]["pose"][:2], PLACES["badge"][:2]) < 0.3
