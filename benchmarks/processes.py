"""The worker processes in which benchmarks replay teams."""

from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

from threadpoolctl import threadpool_limits


def open_pool(jobs: int | None = None) -> ProcessPoolExecutor:
    """Return ``jobs`` workers, or one per core, each with one thread.

    They are children of this process, so ``os.times`` counts their CPU time. It misses a fork server's workers.
    """
    return ProcessPoolExecutor(jobs, get_context("spawn"), threadpool_limits, (1,))
