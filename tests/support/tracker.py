"""Small inputs for the core's tracker."""

import numpy as np

from dgorl import Configuration, Odometry, Range, _core
from dgorl.estimator.sensors.statistics import FilterStatistics
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.tracking.model import CoreParameter, CoreSource, Role

NO_PARAMETERS = Role(False, [-1] * 13, [-1])


def component_of(measurements, kind="range", *, kernel=_core.NONE, has_world=False, first=0, count=1):
    """Return the component of the robots, which stand 3 m apart, with one table of measurements."""
    store = MeasurementStore(Configuration())
    store.extend(measurements)
    store.accept(60.0, checkpoint_due=True)
    component = _core.Component(has_world, store.view.motion, (-40.0, 3.0))
    for k, segment in enumerate(store.view.segments):
        y = 3.0 * k
        component.add_member(segment.core, first, np.tile([0.0, y, 0.0], (count, 1)), False, None, (1.0, 1.0, 1.0), [])
    ones = np.ones((len(store.view.segments) + 1,) * 2)
    component.add_measurements(store.tables[kind].core, kind, 1.0, kernel, 1.0, 1.0, np.stack([0 * ones, ones]))
    return component


def side_by_side(more=(), **options):
    """Return two robots that drive for 2 s. They start 3 m apart, but a precise range says 3.1 m."""
    odometry = [Odometry(name, 0.0, 2.0, 0.5, 0.0) for name in "ab"]
    return component_of([*odometry, Range("a", "b", 2.0, 3.1, 1e-3), *more], **options)


def model_of(
    priors=(),
    shared=(-1, -1, -1),
    sources=1,
    odometry_models=(1.0,),
    parent=-1,
    can_be_blocked=False,
    is_cluttered=False,
    slow=None,
    **statistics,
):
    """Return a model with white noise of the stated size, whose default choices are outliers and odometry models.

    ``priors`` holds for each parameter its prior in each odometry model. ``slow`` holds the guessed and the usual slow
    variance.
    """
    of_link = 1e-12 if is_cluttered else 0.0  # Clutter needs the states of a link's slow error and offset.
    source = CoreSource(*shared, True, can_be_blocked, 1.0, 1.0, of_link, of_link, of_link, is_cluttered)
    if slow:
        source = source._replace(slow=slow[0], usual_slow=slow[1])
    parameters, limits = [CoreParameter(parent, -1, each) for each in priors], ((0, 0), (1.0, 0.15, 0.2))
    statistics = FilterStatistics(**statistics)
    return _core.TrackerModel(statistics, parameters, [source] * sources, odometry_models, (-40.0, 3.0), True, *limits)


def start_tracker(component, covariance=None, model=None, role=NO_PARAMETERS):
    """Return a tracker without parameters, whose robots start at (0, 0) and (0, 3). A world needs a covariance."""
    covariance = np.diag([0.0, 0.0, 0.0, 1e-4, 0.04, 1e-4]) if covariance is None else covariance
    poses = np.array([0, 0, 0, 0, 3, 0, 0, 0, 0][: max(len(covariance), 6)], float)
    return _core.Tracker(model or model_of(), component, [role] * 2, poses, covariance, 0.0)
