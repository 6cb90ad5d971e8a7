"""Create the files that the documentation assumes its reader has: logs, a ROS bag and a team file."""

import shutil
from dataclasses import replace
from pathlib import Path

from dgorl import Scenario, simulate
from dgorl.logs.writer import write_folder
from dgorl.protocol.bundles.keys import make_key
from tests.docs.pages import ROOT
from tests.support.bags.recorder import Recorded, message, odometry, store, write_bag

TEAM = "team: yard\ntransport: {addresses: {r1: tcp/127.0.0.1:0}}\n"


def create_workspace(folder: Path) -> None:
    """Fill the folder in which the commands of a page are run."""
    for name, seed in (("my_log", 0), ("logs/lab", 1), ("logs/field", 2)):
        log = simulate(Scenario(robots=3, area=20, sensors=("range",), steps=80, seed=seed))
        write_folder(replace(log, configuration={}), folder / name)
    for name in ("examples", "configs"):
        shutil.copytree(ROOT / name, folder / name)
    write_recording(folder / "recording")
    (folder / "team.yaml").write_text(f"insecure: true\nrobots: {{r1: {{}}, r2: {{}}}}\n{TEAM}", "utf-8")


def add_key_to_team_file(folder: Path, printed: str) -> None:
    """Write a team file with the line that ``dgorl keys`` printed for r1, and a new key for r2."""
    key_file = folder / "second-robot.key"
    key_file.unlink(missing_ok=True)
    own_line = printed.strip().splitlines()[-1].strip()
    lines = ["robots:", f"  {own_line}", f"  r2: {{key: {make_key(key_file).public}}}", TEAM]
    (folder / "team.yaml").write_text("\n".join(lines), "utf-8")


def write_recording(path: Path) -> None:
    """Write ``path``.mcap, a bag with the odometry of two robots and the range between them."""
    types, messages = store(), []
    for k in range(200):
        stamp = k * 10**8 + 10**9
        for name, y in (("r1", 0.0), ("r2", 3.0)):
            messages.append(Recorded(f"/{name}/odom", stamp, odometry(types, stamp, 0.03 * k, y, 0.0)))
        values = {"header.stamp": stamp, "range": 3.0 + 0.001 * (k % 7), "min_range": 0.1, "max_range": 50.0}
        messages.append(Recorded("/uwb/tof/n_1/n_2/distance", stamp, message(types, "sensor_msgs/msg/Range", values)))
    written = write_bag(path, types, messages, "mcap")
    (file,) = written.rglob("*.mcap") if written.is_dir() else [written]
    file.rename(path.with_suffix(".mcap"))
