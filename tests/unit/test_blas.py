"""The estimator runs BLAS on one thread, and leaves the program's own setting as it was."""

from __future__ import annotations

import pytest
from threadpoolctl import threadpool_info, threadpool_limits

from dgorl import Scenario, localize, simulate
from dgorl.blas import one_blas_thread


def threads():
    return {library["num_threads"] for library in threadpool_info() if "numpy" in library["filepath"]}


@pytest.fixture
def two_threads():
    with threadpool_limits(2, "blas"):
        if threads() != {2}:
            pytest.skip("the threads of this BLAS cannot be controlled")
        yield


def test_the_last_user_restores_the_number_of_threads(two_threads):
    with one_blas_thread:
        with pytest.raises(KeyError), one_blas_thread:
            raise KeyError
        assert threads() == {1}
    assert threads() == {2}


def test_estimates_do_not_depend_on_the_number_of_threads(two_threads):
    log = simulate(Scenario(robots=10, steps=24, area=30.0, sensors=("range",)))

    def last():
        return list(localize(log, initial="known", egos=["r1"]))[-1].estimates["r1"]

    with threadpool_limits(1, "blas"):
        expected = last()
    assert last() == expected
    assert threads() == {2}
