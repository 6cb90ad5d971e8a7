"""With several antennas per robot, ranges make the heading observable even at standstill."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Configuration, Displacement, Localizer, Range, Status, se2
from dgorl.configuration import merge
from dgorl.errors import ConfigurationError
from dgorl.estimate import ReasonCode
from dgorl.io.text import as_dict
from dgorl.logs.log import Log
from dgorl.replay import replay
from dgorl.research.comparison.baselines.estimators import choose_estimator
from dgorl.sensing.radio import antennas_of
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario

END = 20.0


def stationary_log(antennas: int) -> Log:
    """Return the log of two stationary robots, 4 m apart."""
    return simulate(
        Scenario(
            robots=2,
            area=6.0,
            sensors=("range",),
            motion="static",
            steps=40,
            range_sigma=0.05,
            antennas=antennas,
            seed=5,
        )
    )


def localizer_and_truth(log: Log) -> tuple[Localizer, np.ndarray]:
    """Return the localizer of r1, and the true pose of r2 in the frame of r1."""
    localizer = Localizer("r1", merge(Configuration(), log.configuration, "simulated"))
    for measurement in log.measurements:
        localizer.add(measurement)
    return localizer, se2.between(log.truth["r1"][0, 1:], log.truth["r2"][0, 1:])


def test_three_antennas_determine_the_full_pose_at_standstill() -> None:
    localizer, truth = localizer_and_truth(stationary_log(3))
    peer = localizer.update(END)["r2"]
    assert peer.status is Status.TRACKED
    assert peer.pose is not None
    assert peer.covariance is not None
    error = np.append(peer.pose[:2] - truth[:2], se2.wrap(peer.pose[2] - truth[2]))
    assert error @ np.linalg.solve(peer.covariance, error) < 16.3  # 99.9 %
    # The slow errors of parked links do not average out. Nine of about 5 cm on a circle of 0.2 m leave about 7°.
    assert 5.0 < np.degrees(np.sqrt(peer.covariance[2, 2])) < 10.0


def test_two_antennas_leave_a_flip_ambiguity_about_their_baseline() -> None:
    localizer, truth = localizer_and_truth(stationary_log(2))
    peer = localizer.update(END)["r2"]
    assert peer.status is Status.AMBIGUOUS
    assert peer.reason_code is ReasonCode.COLLINEAR_ANTENNAS
    image = truth * [-1.0, 1.0, -1.0]  # the antennas are on the y axis
    for expected in (truth, image):
        error = [
            np.hypot(*(h.pose - expected)[:2]) + abs(float(se2.wrap(h.pose[2] - expected[2]))) for h in peer.hypotheses
        ]
        assert min(error) < 0.5


def test_a_range_from_an_unconfigured_antenna_is_rejected() -> None:
    localizer, _ = localizer_and_truth(stationary_log(2))
    localizer.add(Range("r1", "r2", 1.0, 3.0, 0.1, None, "roof"))
    assert localizer.update(END).rejected == {"of an antenna that `antennas` does not name": 1}


@pytest.mark.parametrize(
    ("antennas", "message"),
    [
        ({"r1": {"left": [0.1]}}, "`antennas.r1.left` must be [x, y, z]"),
        ({"r1": {"left": {"x": 1}}}, "`antennas.r1.left` must be [x, y, z]"),
        ({"r1": {}}, "`antennas.r1` must be [x, y, z]"),
        ({"r1": {"left": [0.1, "b"]}}, "`antennas.r1.left` must be a number"),
    ],
)
def test_invalid_antenna_settings_are_refused(antennas: dict[str, object], message: str) -> None:
    with pytest.raises(ConfigurationError, match=message.replace("[", r"\[").replace("]", r"\]")):
        merge(Configuration(), {"antennas": antennas}, "test")


def test_antenna_settings_survive_a_round_trip() -> None:
    settings = {"antennas": {"r1": {"left": [0.0, 0.2], "right": [0.0, -0.2, 0.1]}, "default": [0.0, 0.0, 0.3]}}
    result = merge(Configuration(), settings, "test")
    assert merge(Configuration(), as_dict(result), "again") == result


@pytest.mark.parametrize("estimator", ["naive", "dgorl"])
def test_a_robot_with_antennas_but_no_odometry_is_not_located(estimator: str) -> None:
    """Its ranges must not cause an error either."""
    log = stationary_log(3)
    without_odometry = tuple(m for m in log.measurements if not (isinstance(m, Displacement) and m.robot == "r2"))
    configuration = merge(Configuration(period=10.0), log.configuration, "simulated")
    (*_, last) = replay(
        replace(log, measurements=without_odometry), configuration, estimator=choose_estimator(estimator)
    )
    peer = last.estimates["r1"].get("r2")
    assert peer is None or peer.pose is None


def test_a_beacon_takes_only_the_height_of_the_default_antenna():
    antennas = {"default": (0.1, 0.2, 0.3), "mast": (0.5, 0.0, 1.0)}
    settings = Configuration(antennas=antennas, beacons={"low": (1, 2), "high": (3, 4, 2.0), "mast": (5, 6)})
    mounted = {name: antennas_of(settings, name)[""] for name in ("r1", *settings.beacons)}
    assert mounted == {"r1": (0.1, 0.2, 0.3), "low": (0, 0, 0.3), "high": (0, 0, 2.0), "mast": (0.5, 0, 1.0)}
