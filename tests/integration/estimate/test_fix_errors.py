"""Fixes that are not as they are described leave the relative poses intact, and the doctor names the cause."""

import re
from dataclasses import replace
from math import inf, pi

import numpy as np
import pytest

from dgorl import WORLD, Fix, se2
from dgorl.estimator.output.team_frame import step_from
from dgorl.tools.diagnostics.incidents import check_incidents
from tests.support.driven import PERIOD, position_error
from tests.support.errands import assert_never_wrong, circles, errand_log, follow, rest
from tests.support.fixes import adding, blamed, circling, fixes_of, world_error


def weaving(seconds=60):
    """Return a team whose speeds and turns change, which a mount and a delay need in order to differ."""
    legs = [(5, 0.8, 0.5), (5, 0.1, -0.6), (5, 0.7, -0.3), (5, 0.0, 0.5)]
    return errand_log([[*legs * (seconds // 20)], [circles(1, seconds)], [circles(2, seconds)]])


def measured(log, mount=(0.0, 0.0, 0.0), delay=0.0, *, heading):
    for stamp, *pose in log.truth["r1"].tolist():
        x, y, theta = se2.compose(pose, mount).tolist()
        yield Fix("r1", stamp + delay, x, y, theta if heading else None, 0.02, 0.01 if heading else None)


def findings(log):
    return " ".join(str(each) for each in check_incidents(log, log.settings({})))


@pytest.mark.parametrize(
    ("mount", "delay", "heading", "named"),
    [
        ((-0.6, 0.2, 0.0), 0.0, False, r"GNSS antenna of r1 lies \[-0\.[56]\d, 0\.[12]\d\]"),
        ((0.0, -0.5, 0.0), 0.0, True, "child_frame"),
        ((0.0, 0.0, 0.12), 0.0, True, "7° from its direction of travel"),
        ((0.0, 0.0, 0.0), 0.4, False, "s late"),
    ],
)
def test_a_mount_and_a_delay_are_estimated_and_named(mount, delay, heading, named):
    log = weaving()
    fixed = adding(log, measured(log, mount, delay, heading=heading))
    estimates, _ = follow(fixed, "unknown")
    assert_never_wrong(log, estimates)
    last = estimates[60.0]["r2"]
    assert position_error(log, last, "r1")[0] < 0.2
    assert world_error(log, last) < 0.2
    assert not blamed(last)
    assert re.search(named, findings(fixed))


@pytest.mark.parametrize("heading", [False, True])
def test_sound_fixes_get_no_finding(heading):
    log = weaving()
    assert not findings(adding(log, measured(log, heading=heading)))


def test_a_dock_has_no_mount():
    log = errand_log([[rest(10), circles(0, 5)]] + [[rest(15)]] * 2, reach=0.1)
    last = follow(adding(log, fixes_of(log, "r1", 0, 10, sigma=0.03)), "unknown")[0][12.5]["r1"]
    assert np.sqrt(last.team_pose.covariance.diagonal()[:2]).max() < 0.15


def leaving_docks(turns):
    log = errand_log([[rest(10), circles(k, 40)] for k in range(len(turns))])
    docks = [
        [replace(fix, theta=float(se2.wrap(fix.theta + turn))) for fix in fixes_of(log, name, 0, 10, sigma=0.05)]
        for name, turn in zip(log.robots, turns, strict=True)
    ]
    return log, follow(adding(log, *docks), "unknown")[0]


@pytest.mark.parametrize("robots", [3, 4])
def test_reversed_headings_of_all_docks_give_no_world_pose_once_the_robots_drive(robots):
    _, estimates = leaving_docks([pi] * robots)
    assert all(each.team_pose is None for t, team in estimates.items() if t >= 30 for each in team.values())
    assert any("heading" in fault.advice for team in estimates.values() for fault in team["r1"].faults)


def test_one_reversed_dock_does_not_cost_the_others_their_world():
    log, estimates = leaving_docks([0.0, pi, 0.0, 0.0])
    assert world_error(log, estimates[50.0]["r1"]) < 0.5


def with_gnss_error(errors, outage=(inf, inf), seconds=240):
    """Return a lone robot's world errors in meters and in σ by time, and its estimates."""
    log = circling(seconds, reach=0.1)
    fixes = (fix for fix in fixes_of(log, "r1", heading=False, sigma=1.0) if not outage[0] < fix.stamp < outage[1])
    log = adding(log, [replace(fix, x=fix.x + errors(fix.stamp)) for fix in fixes])
    estimates = {t: team["r1"] for t, team in follow(log, status={"accuracy": 3.0})[0].items()}
    found = {}
    for t, each in estimates.items():
        if WORLD in each:
            pose, tangent = step_from(each[WORLD], np.zeros((3, 3)))
            error = se2.between(pose, log.truth["r1"][round(t / PERIOD), 1:])[:2]
            found[t] = np.hypot(*error), np.sqrt(error @ np.linalg.solve(tangent[:2, :2], error))
    return found, estimates


@pytest.mark.parametrize(
    ("errors", "outage", "misled_s", "recovered_s"),
    [
        (lambda t: 20.0 * (60 <= t < 130), (30, 60), 0.0, 300),
        (lambda t: 20.0 * (60 <= t < 130), (inf, inf), 0.0, 300),
        # The start of a ramp looks like a drift of the odometry, so its end looks like a large error, which may last
        # for 240 s. An earlier recovery is chance: a change of the fixes by 1 mm moves it by minutes.
        (lambda t: min(t - 60.0, 25.0) * (60 <= t < 130), (inf, inf), 5.0, 480),
    ],
    ids=["after an outage", "jump", "ramp"],
)
def test_a_large_gnss_error_hardly_misleads_and_the_good_fixes_count_again(errors, outage, misled_s, recovered_s):
    found, estimates = with_gnss_error(errors, outage, recovered_s)
    misled = [t for t, (_, sigmas) in found.items() if sigmas > 5.0 and estimates[t].team_pose]
    assert 2.5 * len(misled) <= misled_s
    assert blamed(estimates[85.0]) == ["r1"]
    assert found[recovered_s][0] < 2.0
    assert estimates[recovered_s].team_pose is not None
    assert not blamed(estimates[recovered_s])


def test_gnss_that_disagrees_for_good_is_believed_in_the_end():
    found, estimates = with_gnss_error(lambda t: 20.0 * (t >= 30), seconds=420)
    assert found[420.0][0] == pytest.approx(20.0, abs=1.5)
    assert estimates[420.0].team_pose is not None
