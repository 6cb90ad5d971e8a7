"""Reading a log does not harm the program that reads it."""

import gc
from pathlib import Path

import pytest

import dgorl
from dgorl.logs import folder


def write_log(path: Path, stamps: range) -> Path:
    (path / "odometry.csv").write_text("t,robot,v,omega\n" + "".join(f"{t},r1,0.5,0.1\n" for t in stamps))
    (path / "ranges.csv").write_text("t,from,to,range\n0.5,r1,r2,4\n")
    return path


def test_the_garbage_collector_is_left_alone(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patched:
        for name in ("disable", "freeze", "unfreeze", "set_threshold"):
            patched.setattr(gc, name, lambda *_, name=name: pytest.fail(f"gc.{name} was called"))
        assert dgorl.open(write_log(tmp_path, range(3))).robots == ("r1", "r2")


@pytest.mark.long
def test_too_many_days_of_twists_are_refused_before_they_fill_the_memory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(folder, "odometry_steps", lambda *_: pytest.fail("the rows were expanded"))
    with pytest.raises(dgorl.DgorlError, match=r"odometry.csv: 609,999 seconds of recorded activity exceed the limit"):
        dgorl.open(write_log(tmp_path, range(610_000)))
