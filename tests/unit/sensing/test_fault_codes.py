"""Faults are told apart by their codes, also if an older release has stored or sent them without one."""

import json
import pickle
import re
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest

from dgorl.findings import Code, Level
from dgorl.protocol.journal.schema import sensors_of
from dgorl.sensing.faults import SensorFault, degraded_fixes, map_disagrees, silent_radio
from dgorl.tools.evaluation.outages import describe_outages, judge_outages

STOPPED = "the robot must not drive"
CROSSING = "and the ranges disagree, because the robot's path crosses an obstacle at (1.0, 2.0)"


def stored(sensor: str, symptom: str, action: str = "it is not used") -> dict[str, object]:
    return {"robot": "r1", "sensor": sensor, "since": 3.0, "symptom": symptom, "action": action, "advice": "check it"}


@pytest.mark.parametrize(
    ("fields", "code"),
    [
        (stored("radio", "has had no ranges, although another radio was within reach"), Code.RADIO_SILENT),
        (stored("radio", "reports NLOS for nearly every range"), Code.NLOS_FLAG_STUCK),
        (stored("fix", "has differed from the world frame for a minute"), Code.WORLD_MOVED),
        (stored("site map", CROSSING, "the pose stays in use"), Code.MAP_DISAGREES),
        (stored("site map", CROSSING, STOPPED), Code.MAP_DISPUTED),
        (stored("gyro", "is upside down and reports deg/s"), Code.GYRO_INVERTED),
        (stored("gyro", "hums"), Code.OTHER),
    ],
)
def test_a_fault_of_an_older_release_gets_its_code(fields: dict[str, object], code: Code) -> None:
    (journaled,) = sensors_of({"sensors": json.dumps({"faults": [fields]})}).faults
    old = object.__new__(SensorFault)
    vars(old).update(fields)
    for fault in (journaled, pickle.loads(pickle.dumps(old))):
        assert vars(fault) == {**fields, "code": code}


def test_a_code_of_a_newer_release_does_not_spoil_its_line() -> None:
    line = json.dumps({**stored("gyro", "hums"), "code": "gyro_hums"})
    assert msgspec.json.decode(line, type=SensorFault).code is Code.OTHER


def test_the_wording_of_a_fault_decides_nothing() -> None:
    stop = map_disagrees("r1", 3.0, [1 + 2j], None, has_fixes=False, is_stopped=True)
    for fault in (silent_radio("r1", 3.0), degraded_fixes("r1", 3.0), stop):
        reworded = replace(fault, symptom="is odd", action="nothing is done", advice="look")
        assert (reworded.kind, reworded.is_shared) == (fault.kind, True)
        (finding,) = judge_outages({reworded: 9.0})
        assert (finding.code, finding.level) == (fault.code, Level.PROBLEM if fault is stop else Level.WARNING)


def test_a_disagreement_with_the_map_stays_one_fault_when_it_stops_the_robot() -> None:
    before = map_disagrees("{r1}", 3.0, [1 + 2j], None, has_fixes=False, is_stopped=False)
    after = map_disagrees("{r1}", 5.0, [1 + 2j, 2j], None, has_fixes=False, is_stopped=True)
    (entry,) = describe_outages({before: 4.0, after: 9.0})
    assert list(entry) == ["robot", "sensor", "since", "symptom", "action", "advice", "until", "what", "code"]
    assert entry["what"].startswith("{r1}: from t = 3.0 to 9.0 s")
    assert entry["code"] == "map_disputed"


def test_the_manual_lists_every_code() -> None:
    page = (Path(__file__).parents[3] / "docs/reference/outputs.md").read_text(encoding="utf-8")
    section = page.partition("Codes of findings")[2].partition("\n#")[0]
    assert set(Code) <= set(re.findall(r"`(\w+)`", section))
