"""Errors can be pickled, so that worker processes can report them."""

import pickle

import pytest

from dgorl import errors
from dgorl.errors import DgorlError, LogError

PLAIN = [kind for kind in vars(errors).values() if isinstance(kind, type) and issubclass(kind, DgorlError)]


@pytest.mark.parametrize(
    "error", [LogError("a.csv", 3, "no number"), *(kind("why") for kind in PLAIN if kind != LogError)]
)
def test_errors_survive_pickling(error: DgorlError) -> None:
    back = pickle.loads(pickle.dumps(error))
    assert (type(back), str(back), vars(back)) == (type(error), str(error), vars(error))
