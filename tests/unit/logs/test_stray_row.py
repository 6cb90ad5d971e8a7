"""A mistyped robot name in one odometry row is reported with its line."""

import dgorl


def test_a_single_row_of_an_unknown_robot_is_named_with_its_line(tmp_path):
    rows = [f"{k / 10},{'r11' if k == 7 else 'r1'},0.5,0" for k in range(20)]
    (tmp_path / "odometry.csv").write_text("\n".join(["t,robot,v,omega", *rows, ""]))
    (tmp_path / "ranges.csv").write_text("t,from,to,range\n1.0,r1,r11,3.0\n")
    assert any(note.startswith("odometry.csv:9: one row of r11") for note in dgorl.open(tmp_path).notes)
