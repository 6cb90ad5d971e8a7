"""Places the beacons of unknown position by a survey, which also finds their heights and notices a failure."""

from collections.abc import Mapping
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration, merge
from dgorl.estimator.store.view import MeasurementView
from dgorl.findings import Finding, Level, warning
from dgorl.se2 import Array
from dgorl.tools.smoothing.graph import align
from dgorl.tools.smoothing.survey.result import Survey, SurveyError
from dgorl.tools.smoothing.survey.surveyor import survey
from dgorl.tools.smoothing.survey.tuning import SURVEY
from dgorl.tools.smoothing.survey.verdict import AREA
from dgorl.tools.smoothing.tuning import SMOOTHING


class UnknownBeacons(NamedTuple):
    """The ``names`` of the beacons that only ranges place, their ``survey`` unless it has failed, and its warnings."""

    names: tuple[str, ...] = ()
    survey: Survey | None = None
    warnings: tuple[Finding, ...] = ()

    def add_heights(self, view: MeasurementView) -> Configuration | None:
        """Return the settings with the surveyed heights, or None if these do not contradict the assumed ones."""
        anchors = {} if self.survey is None else self.survey.anchors
        found = {name: anchors[name] for name in self.names if name in anchors and name not in view.given.antennas}
        errors = [(each.position[2] - view.mounted(name)[""][2]) / each.height_sigma for name, each in found.items()]
        if not errors or np.mean(np.square(errors)) < SMOOTHING.beacon_height_sigmas**2:
            return None
        antennas = {name: [0.0, 0.0, float(each.position[2])] for name, each in found.items()}
        return merge(view.given, {"antennas": antennas}, "the survey")

    def replace_in(
        self, beacons: Mapping[str, Array], trajectories: Mapping[str, Array]
    ) -> tuple[Mapping[str, Array], tuple[Finding, ...]]:
        """Return smoothed beacons (2,) with the surveyed ones in the frame of some trajectories, and all warnings."""
        kept = {name: position for name, position in beacons.items() if name not in self.names}
        if self.survey is None or not trajectories:
            return kept, self.warnings
        smoothed, surveyed = _match_paths(self.survey, trajectories)
        T_smoothed_survey = align(smoothed, surveyed, 0.0) if len(smoothed) else np.zeros(3)
        misses = np.hypot(*(se2.compose(T_smoothed_survey, surveyed) - smoothed)[:, :2].T)
        if not len(misses) or np.median(misses) > SURVEY.misfit_m:
            what = "the trajectories contradict the survey of the beacons, so they may be wrong"
            return kept, (*self.warnings, warning(AREA, what, "run `dgorl survey`, and pass its result as --config"))
        placed = (name for name in self.names if name in self.survey.anchors)
        moved = {name: se2.transform(T_smoothed_survey, self.survey.anchors[name].position[:2]) for name in placed}
        return dict(sorted((kept | moved).items())), self.warnings


def survey_unknown_beacons(view: MeasurementView) -> UnknownBeacons:
    """Survey the beacons of unknown position, unless bearings or relative poses show their directions."""
    unknown = {name for name, position in view.given.beacons.items() if position is None}
    if not unknown or not view.driven:
        return UnknownBeacons()
    ranged, sighted = (_find_measured(view, kind) for kind in ("range", "bearing"))
    sighted |= {pose.robot for pose in view.poses}
    if not (names := tuple(sorted((unknown & ranged) - sighted))):
        return UnknownBeacons()
    try:
        found = survey(view)
    except SurveyError as error:
        what = "the beacons of unknown position could not be surveyed, so poses that rest on them may be wrong"
        return UnknownBeacons(names, None, (warning(AREA, what, str(error)),))
    return UnknownBeacons(names, found, tuple(each for each in found.findings if each.level is Level.WARNING))


def _find_measured(view: MeasurementView, kind: str) -> set[str]:
    return {name for row in view.tables[kind].core.tuples(-np.inf, np.inf) for name in row[1:3]}


def _match_paths(found: Survey, trajectories: Mapping[str, Array]) -> tuple[Array, Array]:
    """Return the smoothed poses (K, 3) at which the survey has a position too, and those positions (K, 3)."""
    pairs = [np.zeros((2, 0, 3))]
    for robot, rows in trajectories.items():
        for path in found.paths.get(robot, ()):
            own = rows[(rows[:, 0] >= path[0, 0]) & (rows[:, 0] <= path[-1, 0])]
            x, y = (np.interp(own[:, 0], path[:, 0], values) for values in path[:, 1:].T)
            pairs.append(np.array([own[:, 1:], np.column_stack([x, y, np.zeros(len(own))])]))
    smoothed, surveyed = np.concatenate(pairs, axis=1)
    return smoothed, surveyed
