"""Odometry that is split into several files gives the same steps as one file."""

import pytest

from dgorl import LogError
from dgorl.logs.folder import read_folder
from dgorl.measurements import Movement


def read(folder, columns, *parts):
    folder.mkdir(exist_ok=True)
    (folder / "ranges.csv").write_text("t,from,to,range\n1,r1,r2,3\n2,r1,r2,3.1\n")
    for number, rows in enumerate(parts, 1):
        (folder / f"odometry_r1_{number}.csv").write_text("\n".join([f"t,{columns}", *rows, ""]))
    return read_folder(folder)


def twists(first, last):
    return [f"{k / 2},0.3,0.1" for k in range(first, last)]


@pytest.mark.parametrize("period", [0.02, 0.5])
@pytest.mark.parametrize("columns", ["v,omega", "v,vy,omega", "x,y,theta", "dx,dy,dtheta"])
def test_parts_give_the_steps_of_one_file(tmp_path, columns, period):
    zeros = ",0" * columns.count(",")
    rows = [f"{(k + k % 2 / 5) * period:.3f},{k * period / 200:.5f}{zeros}" for k in range(150)]
    whole = read(tmp_path / "whole", columns, rows)
    split = read(tmp_path / "split", columns, rows[53:104], rows[:53], rows[104:])
    assert split.measurements == whole.measurements


def test_poses_that_begin_at_the_origin_again_make_no_step_back(tmp_path):
    parts = [[f"{first + k / 2},{k / 100},0,0" for k in range(10)] for first in (0, 5)]
    assert min(m.dx for m in read(tmp_path, "x,y,theta", *parts).measurements if isinstance(m, Movement)) > 0


def test_a_bad_row_is_reported_in_its_own_file(tmp_path):
    (reason,) = read(tmp_path, "v,omega", twists(0, 10), ["5,nan,0", *twists(11, 20)]).skipped
    assert "odometry_r1_2.csv:2" in reason
    with pytest.raises(LogError, match=r"odometry_r1_2\.csv:2"):
        read(tmp_path, "v,omega", twists(0, 10), ["5,1e200,0", *twists(11, 20)])


def test_overlapping_parts_may_come_from_a_restarted_clock(tmp_path):
    with pytest.raises(LogError, match=r"r1_3\.csv: odometry_r1_2\.csv has .* if the clock restarted.* keep only one"):
        read(tmp_path, "v,omega", twists(0, 10), twists(10, 20), twists(12, 30))


def test_a_restart_is_reported_without_rounding_noise(tmp_path):
    restarted = [f"{60 + k / 2 - 59.9},0.5,0" for k in range(40)]
    with pytest.raises(LogError, match=r" 0\.1 follows 59\.5, .* only if every timestamp is right"):
        read(tmp_path, "v,omega", twists(0, 120) + restarted)
