"""A simulated Ethernet between network namespaces that loses and delays frames, for kernels without ``tc netem``."""

import heapq
import os
import select
import shutil
import socket
import subprocess
import sys
import threading
import time
from contextlib import suppress
from itertools import count
from pathlib import Path
from random import Random

from tests.support.live import namespaced

MAX_FRAME_BYTES = 65536


class Ethernet:
    """Forwards each frame to all other ports, losing it with probability ``loss`` and delaying it by ``delay``.

    Ports connect through the Unix socket at ``path``.
    """

    def __init__(self, path: Path, loss: float, delay: tuple[float, float], seed: int = 0) -> None:
        self.forwarded = self.lost = 0
        self._path, self._loss, self._delay, self._random = path, loss, delay, Random(seed)
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(str(path))
        self._listener.listen()
        self._ports: list[int] = []
        self._delayed: list[tuple[float, int, int, bytes]] = []
        self._numbers = count()
        self._closing = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def command(self, address: str, *argv: str) -> list[str]:
        """Return a command line that runs ``argv`` in its own namespace, with an address such as 10.0.0.1/24."""
        return ["unshare", "-rn", sys.executable, namespaced.__file__, str(self._path), address, *argv]

    def close(self) -> None:
        self._closing.set()
        self._thread.join()
        self._listener.close()
        for port in self._ports:
            os.close(port)

    def _run(self) -> None:
        while not self._closing.is_set():
            ready, _, _ = select.select([self._listener, *self._ports], [], [], self._wait())
            for source in ready:
                if source is self._listener:
                    self._accept()
                else:
                    self._receive(source)
            while self._delayed and self._delayed[0][0] <= time.monotonic():
                _, _, port, frame = heapq.heappop(self._delayed)
                with suppress(OSError):  # The port's namespace may be gone.
                    os.write(port, frame)

    def _wait(self) -> float:
        return min(max(self._delayed[0][0] - time.monotonic(), 0.0), 0.1) if self._delayed else 0.1

    def _accept(self) -> None:
        connection, _ = self._listener.accept()
        with connection:
            _, ports, _, _ = socket.recv_fds(connection, 16, 1)
        self._ports += ports

    def _receive(self, source: int) -> None:
        frame = os.read(source, MAX_FRAME_BYTES)
        for port in self._ports:
            if port == source:
                continue
            if self._random.random() < self._loss:
                self.lost += 1
            else:
                self.forwarded += 1
                due = time.monotonic() + self._random.uniform(*self._delay)
                heapq.heappush(self._delayed, (due, next(self._numbers), port, frame))


def missing_requirement(folder: Path) -> str:
    """Return why this machine cannot run commands in network namespaces, or an empty string if it can."""
    for program in ("unshare", "ip"):
        if shutil.which(program) is None:
            return f"no program `{program}`"
    ethernet = Ethernet(folder / "trial", 0.0, (0.0, 0.0))
    try:
        done = subprocess.run(ethernet.command("10.0.0.1/24"), capture_output=True, text=True, timeout=20, check=False)
    finally:
        ethernet.close()
    return done.stderr.strip().splitlines()[-1] if done.returncode else ""
