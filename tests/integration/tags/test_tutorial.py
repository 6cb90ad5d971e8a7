"""The commands of the tutorial on tags among anchors locate a tag that a mock radio reports."""

import json
import re
import shlex
import subprocess
import sys
import time
from itertools import count, islice
from math import dist
from pathlib import Path

import pytest
import yaml

from tests.support.live.ports import free_port
from tests.support.radios import SerialDevice

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs/how-to/tags-among-anchors.md").read_text()
SITE = yaml.safe_load(re.findall(r'title="site.yaml"\n(.*?)```', PAGE, re.DOTALL)[0])
PLACE = (3.0, 2.0, 1.2)


class MaUwb(SerialDevice):
    """A board with Makerfabs' AT firmware, which reports the ranges of a stationary tag in centimeters at 10 Hz."""

    def __init__(self) -> None:
        super().__init__()
        self._due, self._numbers = 0.0, count()

    def idle(self) -> None:
        if time.monotonic() >= self._due:
            self._due, k = time.monotonic() + 0.1, next(self._numbers)
            ranges = ",".join(str(round(100 * dist(at, PLACE)) + k % 3 - 1) for at in SITE["beacons"].values())
            ids = "0,1,2,3,-1,-1,-1,-1"
            self.write(f"AT+RANGE=tid:0,mask:0F,seq:{k % 256},range:({ranges},0,0,0,0),ancid:({ids})\r\n".encode())


@pytest.mark.long
@pytest.mark.parametrize("agent", ["badge", "world"])
def test_the_tutorial_reaches_a_live_position(agent, tmp_path):
    pytest.importorskip("serial")
    ((driver, command),) = re.findall(rf"^python (.*) \|\n +(dgorl agent --robot {agent} .*)$", PAGE, re.MULTILINE)
    loopback = {"multicast": False, "addresses": {agent: f"tcp/127.0.0.1:{free_port()}"}}
    (tmp_path / "site.yaml").write_text(yaml.safe_dump(SITE | {"robots": [agent], "transport": loopback}))
    with MaUwb() as board:
        arguments = [sys.executable, *shlex.split(driver.replace("/dev/ttyACM0", board.path))]
        with (
            subprocess.Popen(arguments, cwd=ROOT, stdout=subprocess.PIPE) as radio,
            subprocess.Popen(
                [sys.executable, "-m", *shlex.split(command)], cwd=tmp_path, stdin=radio.stdout, stdout=subprocess.PIPE
            ) as running,
        ):
            try:
                tags = (json.loads(line)["peers"]["badge"] for line in islice(running.stdout, 120))
                located = next(tag for tag in tags if tag["status"] == "position")
            finally:
                radio.terminate()
                running.terminate()
    assert dist((*located["pose"][:2], located["z"]), PLACE) < 0.3
