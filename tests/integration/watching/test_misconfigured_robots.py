"""What the monitor and doctor report about foreign, duplicated and restarting robots."""

import shutil
from dataclasses import replace

import pytest

from dgorl.cli.watch_table import remarks
from dgorl.live.transport.transport import WATCHED
from dgorl.protocol.bundles.envelope import Reason
from dgorl.protocol.bundles.keys import generate
from tests.support.live.memory import MemoryTransport
from tests.support.live.watched_team import ROBOTS, STEP, started
from tests.support.site_maps import map_of


def test_robot_with_another_key_is_reported_and_its_data_ignored(lab: type) -> None:
    team = lab()
    keys = dict(team.file.robots)
    team.keys["r2"] = generate()
    keys["r2"] = team.keys["r2"].public
    team.start("r1")
    team.start("r2", replace(team.file, robots=keys))
    team.run(3.0)
    observed = team.observer.robots["r2"]
    assert (observed.latest, observed.digest, observed.epoch) == (None, None, None)
    assert observed.rejected[Reason.SIGNATURE] > 2
    assert any(p.startswith("r2 is on the network, but signs with a key that differs") for p in team.problems())


def test_a_non_member_is_reported(lab: type) -> None:
    team = started(lab())
    outsider = team.air.transport("mallory")
    outsider.send("digest", b"anything")
    team.run(0.5)
    assert team.state()["strangers"] == ["mallory"]
    assert "mallory is on the network but not in team.yaml" in team.problems()


def test_repeated_messages_change_nothing(lab: type) -> None:
    team = started(lab())
    old = [m for m in team.received if m.sender == "r1" and m.channel in WATCHED]
    team.stop("r1")
    team.start("r1", journal="new.journal")  # another epoch
    team.run(2.0)
    observed = team.observer.robots["r1"]
    before, epoch = observed.latest, observed.epoch
    assert epoch == team.agents["r1"].journal.epoch
    team.observer.take([message._replace(at=team.air.now) for message in old])
    again = team.observer.robots["r1"]
    assert (again.latest, again.epoch) == (before, epoch)
    assert again.rejected[Reason.REPLAYED] == len(old)
    assert again.returns == 1


@pytest.mark.long
def test_two_machines_with_one_name_are_reported(lab: type) -> None:
    team = started(lab(), "r1", "r2")
    first = team.agents.pop("r2")
    team.start("r2", journal="copy.journal")
    for _ in range(6):
        team.agents["r2"], first = first, team.agents["r2"]
        team.run(1.0)
    first.close()
    observed = team.observer.robots["r2"]
    assert (observed.returns, observed.turns) == (1, 4)  # five epoch changes, of which the first was to a new epoch
    assert "two robots use the name r2: their messages alternated 4 times in 5 s" in team.problems()
    assert not any("r2 restarted" in problem for problem in team.problems())
    warning = "two robots use this name, and their messages alternated 4 times"
    assert warning in team.state()["robots"]["r2"]["lives_twice"]
    assert any(line.startswith("r2: ") and warning in line for line in remarks(team.state()))
    team.run(7.0)
    assert not any("two robots" in line for line in remarks(team.state()))


@pytest.mark.long
def test_repeated_crashes_are_not_reported_as_two_machines(lab: type) -> None:
    team = started(lab(), "r1", "r2")
    for k in range(3):
        team.stop("r2")
        team.start("r2", journal=f"{k}.journal")
        team.run(1.5)
    assert "r2 restarted 3 times in 5 s" in team.problems()
    assert not any("two robots" in problem for problem in team.problems())
    assert team.state()["robots"]["r2"]["lives_twice"] == []


def test_the_observer_limits_each_senders_rate(lab: type) -> None:
    team = lab()
    flood = team.air.transport("r1")
    for _ in range(500):
        flood.send("estimate", b"\x93\x01\xc4\x00\xc4\x00")
    team.run(STEP)
    rejected = team.observer.robots["r1"].rejected
    assert rejected[Reason.RATE] > 400
    assert rejected.total() == 500


@pytest.mark.slow
def test_an_ended_epoch_is_reported_while_it_lasts(lab: type) -> None:
    """A second machine uses the robot's name. The doctor, the monitor and the log report this until it stops."""
    team = lab()
    for robot in ROBOTS:
        team.start(robot)
    team.run(8.0)
    team.agents["first"], team.offsets["first"] = team.agents["r1"], 0.0
    team.start("r1", journal="another.journal")
    team.agents["twin"], team.offsets["twin"] = team.agents["r1"], 0.0
    first = team.agents["r1"] = team.agents.pop("first")
    ended = first.journal.epoch
    team.run(8.0)
    assert first.journal.epoch == ended
    assert first._all_rejected()["own epoch has ended"] > 5
    team.stop("twin")
    team.run(1.5)
    assert any("own epoch has ended" in problem for problem in team.problems())
    turns, rejects = team.state()["robots"]["r1"]["lives_twice"]
    assert turns.startswith("two robots use this name")
    assert rejects == "own epoch has ended"
    team.run(8.0)
    assert first.journal.epoch != ended
    (fields,) = [fields for event, fields in first.warnings if "epoch" in event]
    assert (fields["ended"], fields["epoch"]) == (f"{ended:016x}", f"{first.journal.epoch:016x}")
    assert any(rejection.reason is Reason.ENDED for rejection in first.rejections), (
        "the log names the sender and the reason"
    )
    assert team.state()["robots"]["r1"]["lives_twice"] == []
    team.run(20.0)
    for robot, agent in team.agents.items():
        report = agent.estimate(team.air.now + STEP)
        assert all(peer.age < 1.0 for peer in report.peers.values()), robot


@pytest.mark.slow
def test_conflicting_bundles_are_reported(lab: type) -> None:
    team = lab()
    for robot in ROBOTS:
        team.start(robot)
    team.run(5.0)
    for path in team.folder.glob("r2.journal*"):
        shutil.copy(path, path.with_name(path.name.replace("r2", "copy")))
    team.run(5.0)
    team.stop("r2")
    team.start("r2", journal="copy.journal")
    team.run(1.5)
    assert "two of one name: r2" in team.agents["r1"].estimate(team.air.now + STEP).rejected
    team.run(10.0)
    assert team.agents["r2"].warnings
    assert {"r2"} <= set(team.agents["r1"]._gossip.live(team.air.now))


def test_different_site_maps_are_reported_but_do_not_split_the_team(lab: type, monkeypatch) -> None:
    monkeypatch.setattr(MemoryTransport, "is_watched", lambda _: True)
    usual, other = map_of((3, 0, 4, 8)), map_of((5, 0, 6, 8))
    team = started(lab(site_map=usual), "r1")
    assert not any("site map" in each for each in team.problems())
    for robot, site_map in (("r2", other), ("r3", None)):
        team.start(robot, replace(team.file, configuration=replace(team.file.configuration, site_map=site_map)))
    team.run(4.0)
    what = f"the site maps differ ({usual.digest} on r1, this machine; {other.digest} on r2; none on r3)"
    assert team.problems() == [what]
    assert any(what in line for line in remarks(team.state()))
