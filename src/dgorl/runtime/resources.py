"""Process-level utilities: CPU time per estimator stage, memory use, network traffic, child processes and signals.

Stage timing is off unless a caller starts a stopwatch, and it never changes an estimate::

    with Stopwatch() as watch:
        localizer.update(now)
    watch.seconds["expansion"]
"""

import ctypes
import gc
import os
import resource
import signal
import socket
import stat
import struct
import sys
import threading
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from contextvars import ContextVar, Token
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import subprocess


FORMATION, EXPANSION, OPTIMISATION = STAGES = ("formation", "expansion", "optimisation")


class Stopwatch:
    """Measures CPU seconds per estimator stage. Time in a nested stage counts only for the inner stage."""

    def __init__(self) -> None:
        self.seconds: dict[str, float] = dict.fromkeys(STAGES, 0.0)
        self._current: str | None = None
        self._since = 0.0
        self._token: Token[Stopwatch | None] | None = None

    def __enter__(self) -> Stopwatch:
        self._token = _RUNNING.set(self)
        return self

    def __exit__(self, *_: object) -> None:
        assert self._token is not None
        _RUNNING.reset(self._token)

    def laps[T](self, ticks: Iterable[T], into: list[list[float]]) -> Iterator[T]:
        """Yield the items of ``ticks`` unchanged, and record the CPU time at each.

        For each item, one row is appended to ``into``. It holds the CPU seconds that each estimator stage has used so
        far.
        """
        for tick in ticks:
            into.append([self.seconds[name] for name in STAGES])
            yield tick

    def stage(self, name: str) -> AbstractContextManager[None]:
        """Attribute the CPU time of the block to the stage ``name``."""
        return _Stage(self, name)

    def switch(self, name: str | None) -> str | None:
        """Attribute the CPU time from now on to a stage or to none, and return the stage that it had before."""
        now, before = time.process_time(), self._current
        if before is not None:
            self.seconds[before] += now - self._since
        self._current, self._since = name, now
        return before


class _Stage:
    """A block that a stopwatch times. Every update has several, and a generator would add to their time."""

    def __init__(self, watch: Stopwatch, name: str) -> None:
        self._watch, self._name = watch, name

    def __enter__(self) -> None:
        self._outer = self._watch.switch(self._name)

    def __exit__(self, *_: object) -> None:
        self._watch.switch(self._outer)


_RUNNING: ContextVar[Stopwatch | None] = ContextVar("stopwatch", default=None)
_UNTIMED = nullcontext()


def stage(name: str) -> AbstractContextManager[None]:
    """Return a context that times a stage on the running stopwatch, and does nothing if there is none."""
    watch = _RUNNING.get()
    return _UNTIMED if watch is None else watch.stage(name)


def peak_rss_mb() -> float:
    """Return the peak resident memory of this process in MB."""
    if sys.platform == "linux":  # On Linux, getrusage reports the parent's peak if that was higher.
        status = Path("/proc/self/status").read_text(encoding="ascii", errors="replace")
        return int(status.partition("VmHWM:")[2].split()[0]) * 1.024e-3
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return peak / (1e6 if sys.platform == "darwin" else 1e3)


M_TRIM_THRESHOLD, M_MMAP_THRESHOLD, M_ARENA_MAX = -1, -3, -8
"""The numbers of these mallopt parameters in glibc's malloc.h."""
_MMAP_THRESHOLD_BYTES = 128 * 1024
"""Allocations of at least this size are returned to the operating system as soon as they are freed."""


def limit_heap_growth() -> None:
    """Make glibc return freed memory promptly. Call this once, after all imports.

    By default, glibc raises its thresholds whenever a large array is freed, up to 32 MB. Memory freed between
    long-lived small objects is then never returned, and an agent's memory use grows by a third. Other allocators are
    left alone.
    """
    try:
        mallopt = ctypes.CDLL(None).mallopt
    except AttributeError, OSError, TypeError:
        return
    for name, value in (
        (M_MMAP_THRESHOLD, _MMAP_THRESHOLD_BYTES),
        (M_TRIM_THRESHOLD, _MMAP_THRESHOLD_BYTES),
        (M_ARENA_MAX, 1),
    ):
        mallopt(name, value)
    gc.collect()
    gc.freeze()  # Imported objects live forever, so the garbage collector need not scan them.


@contextmanager
def gc_paused() -> Iterator[None]:
    """Pause the garbage collector, which otherwise takes 40 % of the time to create millions of long-lived objects.

    This and :func:`gc_frozen` affect the whole process, so they are for commands. The library must not call them.
    """
    before = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        was_frozen = gc.get_freeze_count() > 0
        gc.freeze()  # The new objects skip the young generations, which would otherwise take two scans.
        if not was_frozen:
            gc.unfreeze()
        if before:
            gc.enable()


_OBJECTS_PER_COLLECTION = 50_000


@contextmanager
def gc_frozen() -> Iterator[None]:
    """Hide all present objects from the garbage collector, which would scan a log's measurements again and again.

    It also runs less often, because a replay makes many lasting results and hardly any cycles.
    """
    was_frozen = gc.get_freeze_count() > 0
    thresholds = gc.get_threshold()
    gc.freeze()
    gc.set_threshold(_OBJECTS_PER_COLLECTION)
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)
        if not was_frozen:
            gc.unfreeze()


_TCP_HEADER_BYTES = 52
"""The size of the IPv4 and TCP headers of one segment, including the timestamp option."""
_TCP_INFO = struct.Struct("=136xI60xQ")
"""The fields tcpi_segs_out and tcpi_bytes_sent of struct tcp_info in Linux 4.19 and later."""


class WireBytes:
    """Counts the bytes that this process has sent over TCP, including headers, from the Linux kernel's statistics.

    Connections on the local ports in ``without`` are excluded. A closed connection keeps its last count, but one that
    opens and closes between two calls is missed.
    """

    def __init__(self, without: Collection[int] = ()) -> None:
        self._without = frozenset(without)
        self._counts: dict[int, int] = {}

    def __call__(self) -> int | None:
        """Return the bytes sent so far, or None if the system does not report them."""
        try:
            descriptors = os.listdir("/proc/self/fd")  # noqa: PTH208 - twice as fast, and called at every update
        except OSError:
            return None
        for name in descriptors:
            self._count(int(name))
        return sum(self._counts.values())

    def _count(self, descriptor: int) -> None:
        try:
            found = os.fstat(descriptor)
            if not stat.S_ISSOCK(found.st_mode):
                return
            with socket.socket(fileno=os.dup(descriptor)) as connection:
                if connection.type != socket.SOCK_STREAM or connection.family not in (socket.AF_INET, socket.AF_INET6):
                    return
                if connection.getsockname()[1] in self._without:
                    return
                info = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size)
        except OSError:  # Another thread closed the descriptor.
            return
        if len(info) == _TCP_INFO.size:
            segments, sent = _TCP_INFO.unpack(info)
            self._counts[found.st_ino] = sent + _TCP_HEADER_BYTES * segments


_PARENT_POLL_S = 0.5
"""The time between checks that the parent process is still alive."""


def end_with_parent(*, group: bool = False) -> None:
    """Send SIGTERM to this process, or to its whole process group, when its parent process exits for any reason."""
    parent = os.getppid()

    def watch() -> None:
        while os.getppid() == parent:
            time.sleep(_PARENT_POLL_S)
        os.kill(0 if group else os.getpid(), signal.SIGTERM)

    threading.Thread(target=watch, daemon=True).start()


_SUPERVISOR = """
import subprocess, sys
from dgorl.runtime.resources import end_with_parent
end_with_parent(group=True)
sys.exit(subprocess.call(sys.argv[1:]))
"""


@contextmanager
def supervised_process(command: Sequence[str], **streams: Any) -> Iterator[subprocess.Popen[str]]:
    """Start a command that is terminated, with all its children, when the block ends or this process dies.

    A supervisor process sits in between. It cleans up even if this process is killed and cannot do so itself.
    """
    from subprocess import Popen  # Imported here to keep agents small; they start no processes.

    arguments = [sys.executable, "-c", _SUPERVISOR, *command]
    with Popen(arguments, text=True, start_new_session=True, **streams) as process:
        try:
            yield process
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGTERM)


class StopSignals:
    """Records SIGTERM and SIGINT in ``received``, so that a loop on the main thread can stop cleanly.

    If SIGINT was received, leaving the context raises KeyboardInterrupt. The handler takes no lock, because it may
    interrupt code that holds the same lock. A ``threading.Event`` could deadlock for that reason.
    """

    def __init__(self) -> None:
        self.received: list[int] = []

    def __enter__(self) -> StopSignals:
        self._before = {
            number: signal.signal(number, lambda number, _: self.received.append(number))
            for number in (signal.SIGTERM, signal.SIGINT)
        }
        return self

    def __exit__(self, error: type[BaseException] | None, *_: object) -> None:
        for number, handler in self._before.items():
            signal.signal(number, handler)
        if error is None and signal.SIGINT in self.received:
            raise KeyboardInterrupt


class _Termination:
    """Lets SIGTERM call some functions before it terminates the process, unless the program handles it itself."""

    def __init__(self) -> None:
        self._callbacks: list[Callable[[], None]] = []
        self._native_handler: int | None = None
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self._callbacks.clear)

    @contextmanager
    def __call__(self, callback: Callable[[], None]) -> Iterator[None]:
        is_main_thread = threading.current_thread() is threading.main_thread()
        if is_main_thread and _native_sigterm_handler() is None:
            signal.signal(signal.SIGTERM, self._handle)
            self._native_handler = _native_sigterm_handler()
        self._callbacks.append(callback)
        try:
            yield
        finally:
            if callback in self._callbacks:  # A forked child has none.
                self._callbacks.remove(callback)
            if not self._callbacks and is_main_thread and self._is_installed():
                signal.signal(signal.SIGTERM, signal.SIG_DFL)

    def _is_installed(self) -> bool:
        return signal.getsignal(signal.SIGTERM) == self._handle and _native_sigterm_handler() == self._native_handler

    def _handle(self, number: int, _frame: object) -> None:
        if not self._is_installed():  # A later handler of the program has passed the signal on, and is in charge.
            return
        with ExitStack() as stack:  # It calls every function, even if one of them fails.
            stack.callback(signal.raise_signal, number)
            stack.callback(signal.signal, number, signal.SIG_DFL)
            for callback in self._callbacks:
                stack.callback(callback)


def _native_sigterm_handler() -> int | None:
    """Return the address of the handler of SIGTERM, or None for the default action.

    Unlike ``signal.getsignal``, this also sees a handler that a C library has installed, as rclpy does.
    """
    address: int | None = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.c_int)(("PyOS_getsig", ctypes.pythonapi))(
        signal.SIGTERM
    )
    return address


before_termination = _Termination()
"""A context manager that calls its argument if SIGTERM is about to terminate the process."""
