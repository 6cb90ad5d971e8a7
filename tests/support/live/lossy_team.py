"""Scores the estimates of real agents on a lossy in-memory network."""

from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np

from dgorl import Configuration, se2
from dgorl.configuration import merge
from dgorl.live.transport.faults import Faults
from dgorl.logs.log import Log
from dgorl.protocol.journal.schema import read_data_column
from dgorl.tools.evaluation.metrics import CHI2_95_2DOF
from dgorl.tools.evaluation.records import LOCATED, truth_at
from tests.support.live.virtual_team import VirtualTeam

WARMUP_S = 5.0
"""Updates before this time, in seconds, are not scored because the robots are still discovering each other."""


@dataclass(frozen=True)
class Scores:
    """Scores over all updates and pairs.

    ``located`` and ``inside`` are the located share and the coverage of the 95 % ellipse. ``ages`` holds the median and
    the largest reported age. ``age_error`` is the largest error of a reported age, in seconds.
    """

    located: float
    inside: float
    rmse: float
    ages: tuple[float, float]
    age_error: float


def score_team(log: Log, faults: Faults, until: float, warmup_s: float = WARMUP_S) -> Scores:
    """Run a team with known initial poses in virtual time, and score the updates after ``warmup_s`` seconds."""
    configuration = merge(Configuration(), log.configuration, "the simulated log")
    located, squares, nees, ages, age_errors = [], [], [], [], []
    with TemporaryDirectory() as folder:
        team = VirtualTeam(log, configuration, Path(folder), faults)
        for report in team.run(until):
            if report.stamp <= warmup_s:
                continue
            newest = {robot: list(ranges)[-1][1] for (robot, _), ranges in read_data_column(report.data).items()}
            for name in log.robots:
                if name == report.robot:
                    continue
                peer = report.peers.get(name)
                is_located = peer is not None and peer.status in LOCATED
                located.append(is_located)
                if peer is not None and peer.age is not None and name in newest:
                    ages.append(peer.age)
                    cut = (newest[name] + 1) * configuration.period
                    age_errors.append(peer.age - (report.stamp - cut))
                if not is_located or peer is None or peer.pose is None or peer.covariance is None:
                    continue
                stamp = np.array([report.stamp])
                ego_pose, peer_pose = (truth_at(log.truth, robot, stamp)[0] for robot in (report.robot, name))
                error = np.array(peer.pose[:2]) - se2.between(ego_pose, peer_pose)[:2]
                squares.append(float(error @ error))
                nees.append(float(error @ np.linalg.solve(peer.covariance[:2, :2], error)))
        team.close()
    return Scores(
        float(np.mean(located)),
        float(np.mean(np.array(nees) <= CHI2_95_2DOF)),
        float(np.sqrt(np.mean(squares))),
        (float(np.median(ages)), float(np.max(ages))),
        float(np.max(np.abs(age_errors))),
    )
