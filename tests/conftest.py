"""Set up Hypothesis, keep test files out of the home directory, and let tests interrupt the commands they start."""

import gc
import os
import signal
from collections.abc import Iterator
from importlib import import_module
from tempfile import TemporaryDirectory

import pytest
from hypothesis import HealthCheck, Phase, settings
from hypothesis.internal.conjecture import providers

from tests.support.live.leftovers import closing_new_journals

# The profile `ci` is the default. It draws the same examples on every run, and waits for a busy machine. It reports a
# failing example as it was found, because shrinking a simulation takes minutes.
settings.register_profile(
    "ci",
    derandomize=True,
    database=None,
    deadline=None,
    max_examples=50,
    phases=[Phase.explicit, Phase.generate],
    suppress_health_check=[HealthCheck.too_slow],
)
settings.register_profile(
    "explore",
    parent=settings.get_profile("default"),
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("ci")


def pytest_configure(config: pytest.Config) -> None:
    """Set up the environment before test modules are imported, because some of them copy it.

    Journals with a default path go to a temporary folder, one for each worker.
    """
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")  # The test processes already use all cores.
    os.environ["DGORL_STRICT"] = "1"  # An internal error of the estimator must fail the test.
    import_module("tests.support.reseeding").reseed()  # This loads NumPy, which reads the number of threads.
    folder = TemporaryDirectory(prefix="dgorl-state-")
    os.environ["XDG_STATE_HOME"] = folder.name
    config.add_cleanup(folder.cleanup)
    if config.getoption("hypothesis_profile") in (None, "ci"):
        _ignore_source_constants()
    # Background jobs of a shell ignore SIGINT, and child processes would inherit that.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


def _ignore_source_constants() -> None:
    """Stop Hypothesis from drawing the literals of imported project modules, for which it has no setting.

    The examples would otherwise change with unrelated edits, and with the tests that the same process ran earlier.
    """
    if hasattr(providers, "_get_local_constants"):
        providers._get_local_constants = lambda: providers._local_constants


def pytest_collection_finish() -> None:
    """Exclude the imported modules and the collected tests from garbage collection, which would scan them often."""
    gc.collect()
    gc.freeze()


@pytest.fixture(autouse=True)
def _closed_journals() -> Iterator[None]:
    with closing_new_journals():
        yield


@pytest.fixture
def without_replays(monkeypatch: pytest.MonkeyPatch) -> None:
    """Skip the doctor's search for repairs and its test of the initial poses, which take nearly all of its time."""
    from dgorl.tools.diagnostics.repairs.advice import FitReport  # NumPy must not be loaded before `pytest_configure`.

    monkeypatch.setattr("dgorl.tools.diagnostics.log.try_repairs", lambda *_: FitReport())
    monkeypatch.setattr("dgorl.tools.diagnostics.log.check_initial_poses", lambda *_: ())
