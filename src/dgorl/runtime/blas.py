"""Keeps NumPy's linear algebra library, OpenBLAS, on one thread while the estimator runs.

The estimator's matrices are too small to gain from more threads, which then wait busily and double its CPU time. They
would also make the last digits of an estimate depend on the number of cores.
"""

from __future__ import annotations

from contextlib import ContextDecorator
from functools import cached_property
from threading import Lock
from typing import Any

from threadpoolctl import ThreadpoolController


class _OneThread(ContextDecorator):
    """The limit applies to the whole process, so the last thread that leaves this context restores the earlier one."""

    def __init__(self) -> None:
        self._lock, self._users, self._before = Lock(), 0, list[int]()

    @cached_property
    def _libraries(self) -> list[Any]:
        # This is the BLAS of NumPy's wheels. Others may keep a separate limit for each thread.
        found = ThreadpoolController().select(internal_api="openblas").lib_controllers
        return [library for library in found if library.threading_layer == "pthreads"]

    def __enter__(self) -> None:
        with self._lock:
            if not self._users:
                self._before = [library.get_num_threads() for library in self._libraries]
                self._set([1] * len(self._before))
            self._users += 1

    def __exit__(self, *exception: object) -> None:
        with self._lock:
            self._users -= 1
            if not self._users:
                self._set(self._before)

    def _set(self, counts: list[int]) -> None:
        for library, before, count in zip(self._libraries, self._before, counts, strict=True):
            if before != 1:
                library.set_num_threads(count)
                # Recent versions of threadpoolctl ignore all other threads until this one gives up control.
                if hasattr(library, "clear_controlling_thread"):
                    library.clear_controlling_thread()


one_blas_thread = _OneThread()
"""A context manager and decorator that limits BLAS to one thread."""
