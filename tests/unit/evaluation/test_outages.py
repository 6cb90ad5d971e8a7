"""A wrong site map makes other sensors look faulty, so the summary leads with it."""

from dgorl.sensing.faults import RADIO, SILENT_ADVICE, SITE_MAP, pose_withdrawn, silent_radio
from dgorl.tools.evaluation.outages import describe_outages

SILENCE = {silent_radio("a4", 14.0): 80.0}
WALLS = {pose_withdrawn("r1", 20.0, [1 + 2j, 3 + 2j, 5 + 2j]): 80.0}


def test_a_wrong_map_comes_before_the_silent_radio_that_it_may_explain():
    of_map, of_radio = describe_outages(SILENCE | WALLS)
    assert (of_map["sensor"], of_radio["sensor"]) == (SITE_MAP, RADIO)
    assert of_radio["advice"].startswith("correct the site map first")
    assert of_radio["advice"].endswith(SILENT_ADVICE)


def test_a_silent_radio_alone_does_not_blame_the_map():
    assert [each["advice"] for each in describe_outages(SILENCE)] == [SILENT_ADVICE]


def test_a_fault_of_the_map_says_what_became_of_the_pose():
    assert describe_outages(WALLS)[0]["what"].endswith("at the end of that time, the pose is withdrawn")
