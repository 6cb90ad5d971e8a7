"""The candidates of Monte Carlo localization reach the verdict, the records and the monitor."""

import pickle
from dataclasses import replace
from math import pi

import numpy as np
import pytest

from dgorl import Configuration, Odometry, WorldCandidate, WorldStatus, WorldVerdict, simulate
from dgorl.cli.floor_options import FLOOR_TEAM
from dgorl.estimator.output import world_candidates
from dgorl.estimator.output.world_candidates import Candidates, prepare_candidates
from dgorl.estimator.sensors.models import Calibration
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.world.monte_carlo.clouds import CloudMode
from dgorl.io.written_form import read_json, write_json
from dgorl.live.telemetry.observer import Observer
from dgorl.replay import replay
from dgorl.tools.evaluation.records import collect
from tests.integration.watching.test_details import watch
from tests.support.live.memory import MemoryTransport

COVARIANCE = np.array([[0.25, 0.1, 0.0], [0.1, 0.16, 0.0], [0.0, 0.0, 0.04]])


def searched_verdict(*candidates):
    return WorldVerdict(WorldStatus.NO_POSE, None, 0, {}, candidates=candidates)


def test_odometry_moves_a_candidate_to_the_update_whatever_arrives_later():
    store = MeasurementStore(Configuration())
    store.extend(Odometry("r1", k / 10, (k + 1) / 10, 1.0, 0.0) for k in range(83))
    store.accept(8.3, checkpoint_due=True)
    searched = {store.view.segments[0].key: Candidates(10, [CloudMode(0.6, np.array([2.0, 1.0, pi / 2]), COVARIANCE)])}
    find = prepare_candidates(store.view, searched, Calibration(), "r1", 8.3)
    store.extend(Odometry("r1", k / 10, (k + 1) / 10, 0.0, 1.0) for k in range(83, 120))
    store.accept(12.0, checkpoint_due=True)
    (found,) = find()
    assert found.probability == 0.6
    assert found.pose == pytest.approx([2.0, 4.3, pi / 2])
    assert found.covariance[0, 0] > COVARIANCE[0, 0] + 3.3**2 * COVARIANCE[2, 2]
    assert COVARIANCE[1, 1] < found.covariance[1, 1] < found.covariance[0, 0]
    assert prepare_candidates(store.view, searched, Calibration(), "r2", 8.3)() == ()


@pytest.mark.long
def test_only_a_robot_without_a_pose_has_candidates_and_only_a_reader_pays_for_them(monkeypatch):
    calls = []
    integrate = world_candidates._integrate
    monkeypatch.setattr(world_candidates, "_integrate", lambda *given: calls.append(given) or integrate(*given))
    log = simulate(replace(FLOOR_TEAM, robots=3, steps=100, walls="heavy", fixes=("map",)))
    ticks = replay(log, log.settings(), initial="unknown")
    records = collect(ticks, log.truth)
    assert records.world_candidates
    assert "r1" not in records.world_candidates
    for robot, own in records.world_candidates.items():
        for stamp, candidates in own.items():
            assert records.verdicts[robot][stamp] is not WorldStatus.USABLE
            probabilities = [each.probability for each in candidates]
            assert probabilities == sorted(probabilities, reverse=True)
            assert 0.0 < sum(probabilities) < 1.001
    assert len(calls) == sum(map(len, records.world_candidates.values()))
    calls.clear()
    assert list(replay(log, log.settings(), initial="unknown"))
    assert not calls


def test_verdicts_with_and_without_candidates_survive_pickles_and_json():
    candidate = WorldCandidate(0.5, np.array([1.0, 2.0, 0.3]), COVARIANCE)
    verdict = searched_verdict(candidate)
    assert pickle.loads(pickle.dumps(verdict)) == verdict
    assert read_json(WorldVerdict, write_json(verdict)) == verdict
    del vars(verdict)["candidates"]
    assert pickle.loads(pickle.dumps(verdict)) == searched_verdict()


def test_a_monitor_receives_the_most_probable_candidates(tmp_path, monkeypatch):
    likely = WorldCandidate(0.6, np.array([512_345.67, 5_412_345.67, -3.0]), COVARIANCE)
    unlikely = WorldCandidate(0.01, np.zeros(3), COVARIANCE)
    verdict = searched_verdict(likely, *[unlikely] * 9)
    monkeypatch.setattr("dgorl.live.agent.agent.Agent._check_verdict", lambda *_: verdict)
    monkeypatch.setattr(MemoryTransport, "is_watched", lambda _: True)
    lab, messages = watch(tmp_path, 2.0)
    observer = Observer(lab.team.roster)
    observer.take(messages)
    received, *others = observer.robots["r1"].latest.report.world_verdict.candidates
    assert len(others) == 3
    assert received.probability == 0.6
    assert received.pose == pytest.approx(likely.pose, abs=0.01)
    assert received.covariance == pytest.approx(COVARIANCE, abs=0.01)
