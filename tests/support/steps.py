"""The inputs of one step of the estimator, for tests that call such a step alone."""

from dgorl import Configuration, Odometry
from dgorl.configuration import merge
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.store.store import MeasurementStore
from tests.support.driven import PERIOD


def driving(robot, since, until, speed=0.5, rate=0.0, epoch=0):
    """Return the odometry of a constant twist between two times in seconds."""
    starts = (since + k * PERIOD for k in range(round((until - since) / PERIOD)))
    return [Odometry(robot, start, start + PERIOD, speed, rate, epoch) for start in starts]


def step_with(measurements, now, **settings):
    """Return the step to ``now`` seconds with some measurements."""
    store = MeasurementStore(merge(Configuration(), settings, "the test"))
    store.extend(measurements)
    store.accept(now, checkpoint_due=True)
    return Step.at(store.view, now)
