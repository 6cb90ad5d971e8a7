"""A program may end while a daemon thread computes in the core."""

import subprocess
import sys

PROGRAM = """
import sys, threading, time
import numpy as np
from dgorl import _core

graph, poses, ready = _core.Graph([0], [True]), np.zeros((1, 1, 3)), threading.Event()

def work():
    while True:
        graph.optimize(poses)
        ready.set()

class SlowExit:
    def __del__(self, sleep=time.sleep):
        sleep(0.2)

sys.modules['slow_exit'] = SlowExit()
sys.setswitchinterval(10)  # The main thread then runs only while the other has released the GIL.
threading.Thread(target=work, daemon=True).start()
ready.wait()
"""


def test_a_daemon_thread_does_not_abort_the_exit() -> None:
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
