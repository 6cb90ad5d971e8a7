"""The estimator runs BLAS on one thread, and leaves the program's own setting as it was."""

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
import threadpoolctl
from threadpoolctl import threadpool_info, threadpool_limits

from dgorl import Scenario, localize, simulate
from dgorl.runtime.blas import one_blas_thread


def threads():
    return {each["num_threads"] for each in threadpool_info() if "numpy" in each["filepath"]}


@pytest.fixture
def two_threads(monkeypatch):
    """Two BLAS threads, in a program that does not use threadpoolctl itself."""
    monkeypatch.delitem(sys.modules, "threadpoolctl")
    with threadpool_limits(2, "blas"):
        if threads() != {2}:
            pytest.skip("NumPy does not use the OpenBLAS of its wheels")
        yield


def test_the_limit_applies_in_every_thread_until_the_last_one_leaves(two_threads):
    with ThreadPoolExecutor(1) as worker:
        with one_blas_thread:
            worker.submit(one_blas_thread.__enter__).result()
        assert threads() == {1}
        worker.submit(one_blas_thread.__exit__).result()
        assert threads() == {2}
        assert worker.submit(one_blas_thread(threads)).result() == {1}
    assert threads() == {2}


def test_a_threaded_program_that_uses_threadpoolctl_gets_its_own_setting_back(two_threads, monkeypatch):
    monkeypatch.setitem(sys.modules, "threadpoolctl", threadpoolctl)
    with ThreadPoolExecutor(1) as worker:
        worker.submit(one_blas_thread.__enter__).result()
        with threadpool_limits(1, "blas"):
            worker.submit(one_blas_thread.__exit__).result()
            assert threads() == {1}
    assert threads() == {2}


def test_the_limit_does_not_make_a_program_look_like_a_user_of_threadpoolctl():
    program = "import sys, dgorl; dgorl.Localizer('r1').update(0.0); assert 'threadpoolctl' not in sys.modules"
    subprocess.run([sys.executable, "-c", program], check=True)


def test_an_exception_restores_the_number_of_threads(two_threads):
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
