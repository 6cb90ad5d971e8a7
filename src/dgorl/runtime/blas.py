"""Keeps NumPy's linear algebra library, OpenBLAS, on one thread while the estimator runs.

The estimator's matrices are too small to gain from more threads, which then wait busily and double its CPU time. They
would also make the last digits of an estimate depend on the number of cores.

The limit applies to the whole process. If another thread used threadpoolctl meanwhile, it would take the limit for the
program's own setting and restore it for good. Nothing is therefore changed in a program that has several threads and
has imported threadpoolctl.
"""

import sys
from contextlib import ContextDecorator
from functools import cached_property
from threading import Lock, active_count
from typing import Any


def _load_controller() -> Any:
    """Return threadpoolctl's controller. ``sys.modules`` lists that module only if the program imports it too."""
    was_imported = "threadpoolctl" in sys.modules
    from threadpoolctl import ThreadpoolController

    if not was_imported:
        sys.modules.pop("threadpoolctl", None)
    return ThreadpoolController()


class _OneThread(ContextDecorator):
    """The first thread that enters this context sets the limit, and the last one that leaves restores the setting."""

    def __init__(self) -> None:
        self._lock, self._users = Lock(), 0
        self._limited: list[tuple[Any, int]] = []
        """The libraries that had several threads, each with their number."""

    @cached_property
    def _libraries(self) -> list[Any]:
        # This is the BLAS of NumPy's wheels. Others may keep a separate limit for each thread.
        found = _load_controller().select(internal_api="openblas").lib_controllers
        return [library for library in found if library.threading_layer == "pthreads"]

    def __enter__(self) -> None:
        with self._lock:
            if not self._users:
                is_shared = "threadpoolctl" in sys.modules and active_count() > 1
                libraries = () if is_shared else self._libraries
                self._limited = [(each, count) for each in libraries if (count := each.get_num_threads()) != 1]
                for library, _ in self._limited:
                    _set_threads(library, 1)
            self._users += 1

    def __exit__(self, *exception: object) -> None:
        with self._lock:
            self._users -= 1
            if not self._users:
                for library, count in self._limited:
                    _set_threads(library, count)


def _set_threads(library: Any, count: int) -> None:
    library.set_num_threads(count)
    # Recent versions of threadpoolctl ignore all other threads until this one gives up control.
    if hasattr(library, "clear_controlling_thread"):
        library.clear_controlling_thread()


one_blas_thread = _OneThread()
"""A context manager and decorator that limits BLAS to one thread."""
