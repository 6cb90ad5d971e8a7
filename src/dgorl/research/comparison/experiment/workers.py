"""Runs tasks in worker processes or on a Dask cluster."""

import multiprocessing
import os
import signal
from collections.abc import Callable, Generator, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from contextlib import contextmanager
from threading import Thread
from typing import Any

from dgorl.errors import DgorlError, MissingExtraError, pip_install

THREADS = ("OPENBLAS_NUM_THREADS", "OMP_NUM_THREADS", "MKL_NUM_THREADS")
"""The environment variables that limit each worker to one thread.

The matrices are small, and threading would change the last digits of sums.
"""


def on_processes[A, B](run: Callable[[A], B], tasks: Sequence[A], workers: int) -> Generator[tuple[A, B]]:
    """Yield each task with its result as soon as a worker process finishes it.

    Closing the generator terminates the workers. A caller that can be interrupted must close it, or the program waits
    for the workers when it exits.
    """
    with (
        single_threaded(),
        ProcessPoolExecutor(
            workers, mp_context=multiprocessing.get_context("spawn"), initializer=_initialize_worker
        ) as pool,
    ):
        running = {pool.submit(run, task): task for task in tasks}
        try:
            for future in as_completed(running):
                yield running[future], future.result()
        except BaseException:
            # pool.shutdown(wait=False) would leave threads behind that write to closed queues.
            for future in running:
                future.cancel()
            for child in multiprocessing.active_children():
                child.terminate()
            raise


def on_cluster[A, B](run: Callable[[A], B], tasks: Sequence[A], address: str) -> Generator[tuple[A, B]]:
    """Yield each task with its result from the Dask cluster whose scheduler is at ``address``.

    Raises MissingExtraError if Dask is not installed, and DgorlError if the scheduler does not answer.
    """
    try:
        import distributed
    except ImportError as error:
        raise MissingExtraError(f"a cluster needs Dask: {pip_install('distributed')}") from error
    dask: Any = distributed
    try:
        client = dask.Client(address, timeout=10)
    except (OSError, ValueError) as error:
        raise DgorlError(f"--cluster {address}: no Dask scheduler answers there ({error}); start one with"
                         " `dask scheduler`, workers with `dask worker ADDRESS --nthreads 1`") from error  # fmt: skip
    with client:
        futures = {client.submit(run, task, pure=False): task for task in tasks}
        try:
            for future, result in dask.as_completed(futures, with_results=True):
                yield futures[future], result
        finally:
            client.cancel(list(futures))


@contextmanager
def single_threaded() -> Iterator[None]:
    """Limit the numerical libraries of processes that start inside this context to one thread."""
    before = {name: os.environ.get(name) for name in THREADS}
    os.environ.update(dict.fromkeys(THREADS, "1"))
    try:
        yield
    finally:
        for name, value in before.items():
            if value is None:
                os.environ.pop(name)
            else:
                os.environ[name] = value


def _initialize_worker() -> None:
    """Prepare a worker: it leaves Ctrl-C to its parent, and it exits when the parent does."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    Thread(target=_end_with_parent, daemon=True).start()


def _end_with_parent() -> None:
    parent = multiprocessing.parent_process()
    if parent is not None:
        parent.join()
        os._exit(1)
