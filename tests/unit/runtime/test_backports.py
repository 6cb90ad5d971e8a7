"""Enums and dates behave alike in every Python version. `make test-minimum` runs these tests on the oldest."""

from __future__ import annotations

import json
import pickle
from datetime import datetime, time, timedelta, timezone

import pytest

from dgorl import Status
from dgorl.runtime.backports import parse_iso_datetime, parse_iso_time


def test_a_status_is_written_as_its_value() -> None:
    status = Status.TRACKED
    assert str(status) == f"{status}" == json.loads(json.dumps(status)) == "tracked"
    assert f"{status:>8}" == " tracked"


def test_a_status_that_python_3_11_has_pickled_is_restored() -> None:
    assert pickle.loads(b"cdgorl.estimate\nStatus\np0\n(Vtracked\np1\ntp2\nRp3\n.") is Status.TRACKED


@pytest.mark.parametrize(
    "text", ["2024-01-31T12:00:00.25Z", "20240131T130000,25+0100", "2024-W05-3T13:00:00.250000000+01"]
)
def test_the_forms_of_iso_8601_give_the_same_moment(text: str) -> None:
    assert parse_iso_datetime(text) == datetime(2024, 1, 31, 12, 0, 0, 250_000, timezone.utc)


def test_a_time_of_day_may_have_a_short_fraction_and_a_short_zone() -> None:
    assert parse_iso_time("14:32:10.5+01") == time(14, 32, 10, 500_000, timezone(timedelta(hours=1)))
