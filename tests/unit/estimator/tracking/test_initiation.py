"""Proposed poses are widened by what their origin has ignored, or refused with a reason."""

import logging
from dataclasses import replace

import numpy as np
import pytest

from dgorl import Fix, Localizer, Scenario, Status, se2, simulate
from dgorl.errors import Undetermined
from dgorl.estimator.events import collect_events
from dgorl.estimator.expansion.agreement import pair_relative
from dgorl.estimator.optimization.graph.component import WORLD_POSES, Component, PoseSequence, Step
from dgorl.estimator.recovery import Failures
from dgorl.estimator.store.segments import WORLD_KEY
from dgorl.estimator.tracking.initiation import proposals, replay
from dgorl.estimator.tracking.initiation.proposals import Accuracy, Origin, Proposal, Refusal, initiate_track
from dgorl.estimator.world.fixes.merging import merge_by_fixes
from tests.support.checkpoints import tracked_team
from tests.support.driven import estimates_of, localizers
from tests.support.errands import circles, errand_log


def proposal_of(origin, **changes):
    checkpoint, _, keys = tracked_team()
    paths = {key: PoseSequence(20, checkpoint.tracks[0].paths[key].poses[-1:]) for key in keys}
    return Proposal(origin, Component({**paths, WORLD_KEY: WORLD_POSES}, covariance=0.01 * np.eye(9)), 10.0, **changes)


@pytest.mark.parametrize(
    ("changes", "variances"),
    [
        ({}, (0.01, 0.01, 0.01)),
        ({"optimistic": 0.005 * np.eye(9)}, (0.015, 0.015, 0.015)),
        ({"has_other_sensors": True}, (0.02, 0.02, 0.0149)),
    ],
)
@pytest.mark.parametrize("origin", [Origin.LINKS, Origin.SAVED_STATE])
def test_only_what_a_proposal_has_ignored_widens_it(origin, changes, variances):
    _, view, _ = tracked_team()
    track = initiate_track(view, proposal_of(origin, **changes))
    assert track.graph_state(view)[1].diagonal()[:9] == pytest.approx(np.tile(variances, 3), rel=0.02)
    assert [prior.keyframe for prior in track.priors] == ([20] if origin is Origin.SAVED_STATE else [])


@pytest.mark.parametrize("is_unverified", [False, True])
def test_poses_from_fixes_can_be_unverified(is_unverified):
    _, view, (r1, _, _) = tracked_team()
    track = initiate_track(
        view, proposal_of(Origin.FIXES, sources=[(r1, True)], with_own_fix=[r1], is_unverified=is_unverified)
    )
    assert [each.key for each in track.fix_tests.accepted] == [r1]
    assert track.unverified == ({r1} if is_unverified else set())


def test_a_refusal_is_logged_with_its_reason(monkeypatch, caplog):
    def fail(*_):
        raise Undetermined("the graph is singular")

    monkeypatch.setattr(proposals, "start_track", fail)
    with caplog.at_level(logging.DEBUG, "dgorl.estimator"):
        assert initiate_track(tracked_team()[1], proposal_of(Origin.SAVED_STATE)) is Refusal.UNDETERMINED
    expected = "the poses of r1, r2, r3 from the saved state are refused: the measurements leave a pose undetermined"
    assert caplog.messages == [f"At 10.0 s, {expected}."]


def test_a_robot_that_drove_while_it_seemed_to_be_off_is_not_tracked_again(monkeypatch):
    checkpoint, view, (r1, r2, r3) = tracked_team()
    monkeypatch.setattr(type(view), "has_driven_unseen", lambda _, key, *__: key == r2)
    step = Step.at(replace(view, absences={"r2": None}), 11.0)
    with collect_events(11.0) as events:
        (run,) = replace(checkpoint).runner(view.given).run(step, Failures())
    assert run.track.component.segments == (r1, r3)
    assert [(each.robots, *each.words) for each in events] == [(("r2",), "removal", "has_driven", "")]


def test_fixes_must_reach_each_accuracy():
    _, view, (r1, _, _) = tracked_team()
    proposal = replace(
        proposal_of(Origin.FIXES), with_own_fix=[r1], accuracies=[Accuracy(0.4, 5.0), Accuracy(1.5, 1.25)]
    )
    with collect_events(10.0) as events:
        assert initiate_track(view, proposal) is Refusal.TOO_UNCERTAIN
    assert [dict(each.numbers) for each in events] == [{"sigma_m": 1.5, "limit_m": 1.25}]
    assert not isinstance(initiate_track(view, replace(proposal, accuracies=proposal.accuracies[:1])), Refusal)


@pytest.mark.parametrize(("stray_m", "is_merged"), [(0.3, True), (8.0, False)])
def test_a_replay_must_end_near_the_solution_of_the_search(monkeypatch, stray_m, is_merged):
    original = replay._replay

    def stray(step, track, until):
        track = original(step, track, until)
        key = track.members[0]
        path = track.paths[key]
        moved = path._replace(poses=se2.compose(np.array([stray_m, 0.0, 0.0]), path.poses))
        return replace(track, paths={**track.paths, key: moved})

    monkeypatch.setattr(replay, "_replay", stray)
    log = simulate(
        Scenario(robots=3, area=10.0, steps=80, sensors=("range",), range_sigma=0.05, odometry_type="differential")
    )
    localizer = Localizer("r1", log.settings({}))
    for measurement in log.measurements:
        localizer.add(measurement)
    is_located = localizer.update(39.0)["r2"].status in ("tracked", "position")
    assert is_located == is_merged


def test_a_pair_whose_merge_is_refused_is_not_located(monkeypatch):
    monkeypatch.setattr(proposals, "_find_strays", lambda *_: [(8.0, 1.25)])
    for estimate in estimates_of(errand_log([[circles(k, 32)] for k in range(3)]), [17.0, 22.0, 27.0, 32.0]):
        assert all(peer.status is Status.AMBIGUOUS and peer.hypotheses for peer in estimate.peers.values())


def merged_by_fixes(sigmas, distrusted=(), has_ranges=True):
    """Return the members of each track after the robots' first fixes, and those that await a confirmation."""
    log = errand_log([[circles(k, 2)] for k in range(len(sigmas))], reach=100.0 if has_ranges else 0.0)
    team, _ = localizers(log)
    for measurement in log.measurements:
        team.add(measurement)
    for robot, sigma in zip(log.robots, sigmas, strict=True):
        team.add(Fix(robot, 2.0, *log.truth[robot][-1, 1:].tolist(), sigma))
    team.update(2.0)
    step = Step.at(team.history.view, 2.0)
    tracks = merge_by_fixes(step, (), list(step.segments), distrusted, lambda track: track)
    names = [[key.robot for key in track.component.segments] for track in tracks]
    return names, sorted(key.robot for track in tracks for key in track.unverified)


def test_fixes_merge_robots_through_the_world_and_the_ranges_must_confirm_them():
    assert merged_by_fixes([0.1, 0.1]) == ([["r1", "r2"]], ["r1", "r2"])


def test_distrusted_fixes_merge_no_robots_but_give_a_world_that_nobody_else_has():
    assert merged_by_fixes([0.1, 0.1], distrusted={"r1"})[0] == [["r2"]]
    assert merged_by_fixes([0.1, 0.1], distrusted={"r1", "r2"})[0] == [["r1"]]


@pytest.mark.parametrize(
    ("sigmas", "has_ranges", "expected"),
    [
        ([6.0, 6.0], True, []),
        ([1.0, 1.0], True, [["r1"]]),
        ([1.0, 1.0], False, [["r1", "r2"]]),
        ([3.0, 1.0], True, [["r2"]]),
    ],
)
def test_uncertain_fixes_leave_robots_that_measure_each_other_to_the_search(sigmas, has_ranges, expected):
    assert merged_by_fixes(sigmas, has_ranges=has_ranges)[0] == expected


@pytest.mark.parametrize("fixed", [0, 1, 2])
def test_a_team_joins_the_world_at_the_fix_of_one_member_and_keeps_its_shape(fixed):
    checkpoint, _, keys = tracked_team()
    track = checkpoint.tracks[0].without_world()
    fix = Fix(keys[fixed].robot, 10.0, 50.0, -20.0, 1.0, 0.2, 0.05)
    log = errand_log([[circles(k, 11)] for k in range(3)])
    team, _ = localizers(log)
    for measurement in (*log.measurements, fix):
        team.add(measurement)
    team.update(10.0)
    step = Step.at(team.history.view, 10.0)
    (merged,) = merge_by_fixes(step, [track], [keys[fixed]], (), lambda each: each)
    before, after = (each.graph_state(step.view) for each in (track, merged))
    rows = slice(3 * fixed, 3 * fixed + 3)
    assert after[0][fixed] == pytest.approx([50.0, -20.0, 1.0], abs=0.02)
    assert after[1][rows, rows].diagonal() == pytest.approx(2 * np.square([0.2, 0.2, 0.05]), rel=0.1)
    assert pair_relative(*after, 0, 2)[1] == pytest.approx(pair_relative(*before, 0, 2)[1], rel=0.05, abs=1e-3)
    assert merged.priors[-1].information.diagonal() == pytest.approx(0.5 / np.square([0.2, 0.2, 0.05]))
    assert not merged.unverified


@pytest.mark.parametrize(
    ("world_sigma", "sigma", "expected"), [(0.1, 0.1, [["r1", "r2"]]), (2.0, 0.1, [["r2"]]), (1.0, 1.0, [["r1"]])]
)
def test_a_precise_fix_takes_the_world_from_a_peer_whose_pose_has_drifted(world_sigma, sigma, expected):
    log = errand_log([[circles(k, 2)] for k in range(2)])
    team, _ = localizers(log)
    for measurement in log.measurements:
        team.add(measurement)
    for robot, each in (("r1", world_sigma), ("r2", sigma)):
        team.add(Fix(robot, 2.0, *log.truth[robot][-1, 1:].tolist(), each))
    team.update(2.0)
    step = Step.at(team.history.view, 2.0)
    tracks = ()
    for key in step.segments:
        tracks = merge_by_fixes(step, tracks, [key], (), lambda track: track)
    assert [[key.robot for key in track.component.segments] for track in tracks] == expected
