"""The survey places anchors from whatever a log has, and says when it cannot."""

from dataclasses import replace

import numpy as np
import pytest

import dgorl
from dgorl import Displacement, Fix, Range, se2
from dgorl.findings import Level
from dgorl.measurements import Start, known_at
from dgorl.tools.smoothing.survey.frame import Frame
from dgorl.tools.smoothing.survey.result import SurveyError
from dgorl.tools.smoothing.survey.surveyor import survey_log
from tests.support.recordings import recording
from tests.support.survey_hall import Hall, line

HALL = Hall()
WALK = replace(HALL, has_odometry=False)
MESH = replace(HALL, robots=0, anchors_range=True, seconds=20.0)


def survey_of(hall, settings=None, *, log=None, is_mirrored=False):
    log = log or hall.record()
    return survey_log(log, log.settings(settings), is_mirrored=is_mirrored)


def errors_of(hall, survey, *, aligns=False):
    assert survey.anchors.keys() == hall.places.keys()
    return hall.find_errors({name: each.position for name, each in survey.anchors.items()}, aligns=aligns)


def warnings_of(survey):
    return [each.what for each in survey.findings if each.level is Level.WARNING]


def rms(values):
    return float(np.sqrt(np.mean(np.square(values))))


def test_fixes_place_anchors_of_unknown_heights_within_their_error_bars():
    survey = survey_of(HALL)
    assert (survey.frame, warnings_of(survey)) == (Frame.FIXES, [])
    assert rms(errors_of(HALL, survey)) < 0.25
    for name, anchor in survey.anchors.items():
        error = anchor.position - HALL.places[name]
        assert error @ np.linalg.solve(anchor.covariance, error) < 16.3  # 99.9 %
        assert anchor.horizontal_sigma < 0.4
    assert any("hardly shows the height" in each.what for each in survey.findings)


def test_an_offset_and_its_position_predict_the_ranges_together():
    log = HALL.record()
    longer = (replace(m, range=m.range + 0.3) if isinstance(m, Range) else m for m in log.measurements)
    log = replace(log, measurements=tuple(longer))
    survey = survey_of(HALL, {"devices": {"a1": {"range_offset": -0.1}}}, log=log)
    antennas = np.column_stack([se2.transform(HALL.poses(0), (0.1, 0.0)), np.full(601, 0.4)])
    for name, anchor in survey.anchors.items():
        own = [m for m in log.measurements if isinstance(m, Range) and m.peer == name]
        distances = np.linalg.norm(antennas[[round(10 * m.stamp) for m in own]] - anchor.position, axis=1)
        assert np.median([m.range for m in own] - distances) + anchor.range_offset == pytest.approx(0.0, abs=0.04)


@pytest.mark.long
def test_without_fixes_the_first_pose_is_the_origin_for_all_robots():
    hall = replace(HALL, robots=2, has_fixes=False)
    survey = survey_of(hall)
    assert (survey.frame, warnings_of(survey), list(survey.paths)) == (Frame.FIRST_POSE, [], ["r1", "r2"])
    assert rms(errors_of(hall, survey, aligns=True)) < 0.25
    assert survey.paths["r1"][0][0] == pytest.approx([0.0, 0.0, 0.0], abs=1e-6)
    in_hall = {name: se2.transform(hall.poses(0)[0], each.position[:2]) for name, each in survey.anchors.items()}
    assert hall.find_errors(in_hall).max() < 1.5


@pytest.mark.long
def test_a_gap_in_the_odometry_starts_a_second_path_in_the_same_frame():
    hall = replace(HALL, has_fixes=False, seconds=90.0)
    log = hall.record()
    kept = tuple(m for m in log.measurements if not (isinstance(m, Displacement) and 50.0 < m.end < 56.0))
    survey = survey_of(hall, log=replace(log, measurements=kept))
    assert len(survey.paths["r1"]) == 2
    assert rms(errors_of(hall, survey, aligns=True)) < 0.25


@pytest.mark.long
@pytest.mark.parametrize("seed", range(3))
def test_noisy_odometry_neither_shrinks_a_survey_nor_blames_its_entries(seed):
    log = dgorl.simulate(dgorl.Scenario(sensors=("range",), area=20.0, beacons=3, surveyed=True, seed=seed))
    survey = survey_log(log, log.settings())
    assert warnings_of(survey) == []
    assert np.mean([each.range_offset for each in survey.anchors.values()]) == pytest.approx(0.0, abs=0.15)


@pytest.mark.slow
def test_a_long_survey_without_fixes_keeps_its_size():
    hall = replace(HALL, has_fixes=False, seconds=1200.0)
    survey = survey_of(hall, hall.heights)
    found = np.array([survey.anchors[name].position[:2] for name in hall.places])
    true = np.array([at[:2] for at in hall.places.values()])
    assert rms(found - found.mean(axis=0)) / rms(true - true.mean(axis=0)) == pytest.approx(1.0, abs=0.007)


def test_fixes_without_headings_set_the_frame():
    log = HALL.record()
    positions = (replace(m, theta=None) if isinstance(m, Fix) else m for m in log.measurements)
    survey = survey_of(HALL, log=replace(log, measurements=tuple(positions)))
    assert survey.frame is Frame.FIXES
    assert rms(errors_of(HALL, survey)) < 0.3


@pytest.mark.parametrize("hall", [WALK, MESH], ids=["walk", "mesh"])
def test_a_survey_without_odometry_says_which_mirror_image_it_took(hall):
    usual, mirrored = (survey_of(hall, hall.heights, is_mirrored=each) for each in (False, True))
    assert usual.frame is Frame.FIRST_ANCHORS
    assert rms(errors_of(hall, usual, aligns=True)) < 0.25  # The anchors are numbered counterclockwise.
    for survey, side in ((usual, "left"), (mirrored, "right")):
        [what] = warnings_of(survey)
        assert f"is on your {side} when you stand at a1 and look at a2" in what
    for name, anchor in usual.anchors.items():
        assert mirrored.anchors[name].position * [1, -1, 1] == pytest.approx(anchor.position, abs=0.02)


@pytest.mark.parametrize("sign", [1.0, -1.0])
def test_three_entries_settle_the_mirror_image_and_the_frame(sign):
    entries = {name: (WALK.places[name] * [1.0, sign, 1.0]).tolist() for name in ("a1", "a3", "a5")}
    survey = survey_of(WALK, {"beacons": entries})
    assert (survey.frame, warnings_of(survey)) == (Frame.ENTRIES, [])
    assert rms(WALK.find_errors({name: each.position * [1, sign, 1] for name, each in survey.anchors.items()})) < 0.25


def test_ranges_between_anchors_without_heights_ask_for_them():
    assert any("height" in what for what in warnings_of(survey_of(MESH)))


@pytest.mark.long
@pytest.mark.parametrize("hall", [HALL, replace(HALL, has_fixes=False), WALK], ids=["fixes", "odometry", "walk"])
@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({}, None),
        ({"a3": (HALL.places["a3"] + [0.0, -1.5, 0.0]).tolist()}, "the anchor a3 is at"),
        ({"a1": HALL.places["a2"].tolist(), "a2": HALL.places["a1"].tolist()}, "the anchors a1 and a2 are swapped"),
    ],
    ids=["right", "moved", "swapped"],
)
def test_entries_are_priors_unless_the_ranges_contradict_them(hall, changes, words):
    survey = survey_of(hall, hall.entries(**changes))
    assert [name for name, each in survey.anchors.items() if each.is_contradicted] == list(changes)
    assert [words in what for what in warnings_of(survey)] == ([True] if words else [])
    assert errors_of(hall, survey).max() < 0.4


@pytest.mark.long
@pytest.mark.parametrize("factors", [(3.28, 3.28, 1.0), (1.0, -1.0, 1.0)], ids=["feet", "mirrored"])
def test_entries_of_another_shape_define_no_frame(factors):
    entries = {name: (at * factors).tolist() for name, at in HALL.places.items()}
    with pytest.raises(SurveyError, match="define no frame"):
        survey_of(replace(HALL, has_fixes=False), {"beacons": entries})


def test_three_entries_with_a_flipped_axis_are_refused_but_a_moved_one_is_named():
    hall, names = replace(HALL, has_fixes=False), ("a1", "a3", "a4")
    with pytest.raises(SurveyError, match=r"mirror image.*check their axes"):
        survey_of(hall, {"beacons": {name: (hall.places[name] * [1.0, -1.0, 1.0]).tolist() for name in names}})
    entries = {name: hall.places[name].tolist() for name in names} | {"a1": (hall.places["a1"] * [1.3, 1, 1]).tolist()}
    survey = survey_of(hall, {"beacons": entries})
    assert [name for name, each in survey.anchors.items() if each.is_contradicted] == ["a1"]


def test_rough_entries_choose_the_frame_without_bending_the_survey():
    misses = [(1.0, -0.8), (-0.7, 1.0), (0.0, -0.5), (0.0, -0.2), (0.8, -1.0), (0.0, 0.5)]
    entries = {name: (at[:2] + miss).tolist() for (name, at), miss in zip(WALK.places.items(), misses, strict=True)}
    rough, free = (survey_of(WALK, WALK.heights | each) for each in ({"beacons": entries}, {}))
    assert errors_of(WALK, rough).max() < 1.5
    assert rms(errors_of(WALK, rough, aligns=True)) < rms(errors_of(WALK, free, aligns=True)) + 0.1


@pytest.mark.parametrize("names", [("a1", "a4"), ("a1", "a3", "a4"), tuple(HALL.places)], ids=["two", "three", "all"])
def test_one_wrong_entry_is_reported_and_does_not_stretch_the_survey(names):
    hall = replace(HALL, has_fixes=False)
    entries = {name: hall.places[name][:2] for name in names}
    away = entries["a4"] - entries["a1"]
    entries["a4"] = entries["a4"] + 0.8 * away / np.linalg.norm(away)
    free, survey = (survey_of(hall, each) for each in ({}, {"beacons": {k: at.tolist() for k, at in entries.items()}}))
    assert any("a4" in what and ("apart" in what or "from its entry" in what) for what in warnings_of(survey))
    assert rms(errors_of(hall, survey, aligns=True)) < rms(errors_of(hall, free, aligns=True)) + 0.05
    for name, anchor in survey.anchors.items():
        error = (anchor.position - hall.places[name])[:2]
        assert error @ np.linalg.solve(anchor.covariance[:2, :2], error) < 13.8  # 99.9 %


def test_a_stated_height_that_is_far_off_is_named():
    survey = survey_of(HALL, HALL.entries(a2=[*HALL.places["a2"][:2].tolist(), 7.0]))
    [what] = warnings_of(survey)
    assert what.startswith("the anchor a2 has a height of")


def test_a_straight_drive_is_refused_until_rough_entries_choose_the_sides():
    hall = replace(HALL, path=line, seconds=40.0)
    with pytest.raises(SurveyError, match=r"hall: .*on which side of the path a1.*rough position"):
        survey_of(hall, hall.heights)
    rough = {name: (at + [0.8, -0.8, 0.0]).tolist() for name, at in hall.places.items()}  # noqa: RUF005
    assert errors_of(hall, survey_of(hall, {"beacons": rough})).max() < 0.7


def test_a_parked_robot_is_refused():
    with pytest.raises(SurveyError, match="drive a"):
        survey_of(replace(HALL, path=lambda t: np.column_stack([8.0 + 1e-4 * t, 0.0 * t + 5.0]), seconds=20.0))


@pytest.mark.long
def test_a_drive_behind_walls_is_refused_with_a_remedy():
    with pytest.raises(SurveyError, match=r"% of the ranges miss the best fit.*drive around a\d"):
        survey_of(replace(HALL, has_fixes=False, blocked=0.6))


def test_a_tag_with_too_few_ranges_is_refused():
    log = WALK.record()
    with pytest.raises(SurveyError, match="record the odometry"):
        survey_of(WALK, log=replace(log, measurements=log.measurements[::7]))


def test_an_anchor_without_ranges_keeps_its_entry():
    log = HALL.record()
    configuration = log.settings({"beacons": {"far": [90.0, 1.0, 2.0], "lost": None}})
    survey = survey_log(log, configuration)
    beacons = survey.as_settings(configuration)["beacons"]
    assert (beacons["far"], beacons["lost"]) == ([90.0, 1.0, 2.0], None)
    assert warnings_of(survey) == ["the log has too few usable ranges to survey far and lost"]


def test_ground_truth_does_not_reach_the_survey():
    log = HALL.record()
    log = replace(log, measurements=tuple(m for m in log.measurements if not isinstance(m, Fix) and known_at(m) < 45))
    wrong = {"truth": {"r1": np.array([[0.0, 5.0, 5.0, 1.0]])}, "starts": {"r1": Start(0.0, (5.0, 5.0, 1.0))}}
    assert survey_of(HALL, log=replace(log, **wrong)).as_data() == survey_of(HALL, log=log).as_data()


@pytest.mark.long
@pytest.mark.parametrize(("site", "is_refused"), [("inrol_2", False), ("office", True)])
def test_real_ranges_are_surveyed_unless_they_cross_many_walls(site, is_refused):
    log = dgorl.open(recording(f"survey/{site}/survey"))
    true = log.settings().beacons
    log = replace(log, configuration={**log.configuration, "beacons": dict.fromkeys(true)})
    if is_refused:
        with pytest.raises(SurveyError, match="as behind walls"):
            survey_log(log, log.settings())
        return
    found = np.array([each.position[:2] for each in survey_log(log, log.settings()).anchors.values()])
    apart, wanted = (np.linalg.norm(each[:, None] - each, axis=2) for each in (found, np.array(list(true.values()))))
    assert rms(apart - wanted) < 0.3
