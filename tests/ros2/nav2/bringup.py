"""Installs the package ``dgorl_ros``, and runs its launch file as a user does."""

import os
import re
import shutil
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

from tests.docs.pages import ROOT
from tests.ros2.partner import RELAY_PYTHON
from tests.support.commandline import INTERRUPTED


def install_package(folder: Path) -> dict[str, str]:
    """Install the package with its ``setup.py``, as colcon does, and return an environment that finds it."""
    source = shutil.copytree(ROOT / "ros2" / "dgorl_ros", folder / "source")
    prefix = folder / "install"
    places = [f"--prefix={prefix}", f"--install-data={prefix}", f"--install-lib={prefix / 'python'}"]
    options = [f"--install-scripts={prefix / 'lib/dgorl_ros'}", "--single-version-externally-managed", "--record=files"]
    subprocess.run(
        [RELAY_PYTHON, "setup.py", "install", *places, *options], cwd=source, check=True, capture_output=True
    )
    paths = {"AMENT_PREFIX_PATH": prefix, "PYTHONPATH": prefix / "python", "PATH": Path(sys.executable).parent}
    return INTERRUPTED | {name: f"{path}{os.pathsep}{os.environ.get(name, path)}" for name, path in paths.items()}


class Bringup:
    """One robot's ``ros2 launch``, whose output goes to ``ROBOT.log``."""

    def __init__(self, robot: str, folder: Path, environment: dict[str, str]) -> None:
        self._log = folder / f"{robot}.log"
        command = ["ros2", "launch", "dgorl_ros", "nav2.launch.py", f"robot:={robot}", f"namespace:={robot}"]
        command += ["team:=team.yaml", "topic_map:=topics.yaml", "nav2_params:=nav2.yaml", "use_sim_time:=true"]
        command += ["dgorl_params:=dgorl.yaml"] if (folder / "dgorl.yaml").exists() else []
        with self._log.open("wb") as log:
            self._process = subprocess.Popen(
                command, cwd=folder, env=environment, stdout=log, stderr=log, start_new_session=True
            )

    def kill_node(self) -> None:
        """Kill DGORL's node, which the launch file then starts again."""
        started = re.findall(r"\[agent-\d+\]: process started with pid \[(\d+)\]", self._log.read_text("utf-8"))
        os.kill(int(started[-1]), signal.SIGKILL)

    def close(self) -> None:
        self._process.send_signal(signal.SIGINT)
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(20.0)
        with suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
