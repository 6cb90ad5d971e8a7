"""The section on shifts scores each row with its own settings."""

import pytest
from benchmarks.shifts import Row, score_shifts


@pytest.mark.long
def test_a_row_whose_settings_locate_nothing_is_never_misled():
    strict = Row("Strict", "warehouse", {"status": {"accuracy": 1e-4, "accuracy_per_metre": 1e-6}})
    misled_near, misled, *_, rmse, coverage = score_shifts(strict, range(1), 60.0)
    assert (misled_near, misled, rmse, coverage) == ("0", "0", "–", "–")
    assert 0.0 <= float(score_shifts(strict._replace(settings={}), range(1), 200.0)[-1]) <= 100.0
