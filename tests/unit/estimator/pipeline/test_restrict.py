"""Late measurements outdate only the checkpoints whose neighborhood they concern."""

from math import inf
from types import SimpleNamespace

import pytest

from dgorl import Configuration, Odometry, Range
from dgorl.estimator.pipeline.steps import restrict

MEMBERS = frozenset({"r1", "r2"})


@pytest.mark.parametrize(
    ("late", "since", "outdated"),
    [
        (Odometry("r2", 12.0, 12.5, 0.5, 0.0), 12.0, 15.0),
        (Odometry("r9", 12.0, 12.5, 0.5, 0.0), 12.0, inf),
        (Odometry("r2", 22.0, 22.5, 0.5, 0.0), 22.0, inf),
        (Range("r2", "r1", 10.5, 3.0), 9.5, 10.0),  # It can displace another range of the second before it.
    ],
)
def test_only_a_member_s_late_measurement_outdates_a_checkpoint(late, since, outdated, monkeypatch):
    monkeypatch.setattr(restrict, "_choose_members", lambda *_: MEMBERS)
    checkpoints = [SimpleNamespace(stamp=stamp, members=MEMBERS, empty=False) for stamp in (5.0, 10.0, 15.0, 20.0)]
    store = SimpleNamespace(view=SimpleNamespace(configuration=Configuration()), last_accepted=[late])
    assert restrict.find_first_outdated(checkpoints, store, "r1", since) == outdated
