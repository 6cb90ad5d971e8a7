"""Each finding about a log, a journal or the installation has an input that causes it."""

import sys
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from dgorl.findings import Finding, Level
from dgorl.logs import formats
from dgorl.logs.log import Log
from dgorl.logs.writer import write_folder
from dgorl.measurements import Displacement, Fix, Odometry, Range, Rssi, Start, known_at
from dgorl.protocol.bundles.bundler import Bundler
from dgorl.protocol.bundles.keys import UNSIGNED, Roster
from dgorl.protocol.bundles.wire import seal
from dgorl.protocol.journal.journal import Journal
from dgorl.tools.diagnostics import installation
from dgorl.tools.diagnostics.journal import check_journal
from dgorl.tools.diagnostics.log import check_log
from tests.support.driven import log_of
from tests.support.wired_team import wired_team, with_mistakes

ROBOTS = "r1", "r2", "r3"


def odometry(robot: str, first: float = 0.0, last: float = 20.0) -> list[Odometry]:
    return [Odometry(robot, first + k, first + k + 1.0, 0.2, 0.0) for k in range(int(last - first))]


def rssi(a: str, b: str, first: float = 0.0, last: float = 20.0) -> list[Rssi]:
    """Return the RSSI values that b receives from a."""
    return [Rssi(a, b, first + k, -60.0) for k in range(int(last - first))]


PAIRS = [(a, b) for a in ROBOTS for b in ROBOTS if a != b]
ODOMETRY = [row for robot in ROBOTS for row in odometry(robot)]
RSSI = [row for a, b in PAIRS for row in rssi(a, b)]


def log(*measurements: object, robots: tuple[str, ...] = ROBOTS, **changes: object) -> Log:
    starts = {robot: Start(0.0, (0.0, 0.0, 0.0)) for robot in robots}
    return Log(Path("lab"), robots, tuple(measurements), **{"starts": starts, **changes})


def texts(findings: Iterable[Finding], level: Level) -> list[str]:
    return [f.what for f in findings if f.level == level]


JUMPED = log(
    *ODOMETRY, *RSSI, *odometry("r1", 20.0, 60.0), *odometry("r3", 20.0, 60.0), *odometry("r2", 1e6 + 20, 1e6 + 60)
)


@pytest.mark.parametrize("pause", [20_000.0, 43_200.0, 3e6])
def test_a_pause_of_the_team_is_not_a_clock_jump(pause: float) -> None:
    findings = check_log(log(*ODOMETRY, *RSSI, *(m for robot in ROBOTS for m in odometry(robot, pause, pause + 20))))
    assert texts(findings, Level.PROBLEM) == texts(findings, Level.WARNING) == []
    assert any(line.startswith("the recording has 1 pause") for line in texts(findings, Level.OK))


def test_a_clean_log_is_only_described() -> None:
    findings = check_log(log(*ODOMETRY, *RSSI, truth={"r1": np.zeros((1, 4))}))
    assert texts(findings, Level.PROBLEM) == texts(findings, Level.NOTE) == []
    lines = texts(findings, Level.OK)
    assert lines[0] == "lab: 3 robots (r1, r2, r3), 20.0 s from t = 0 s"
    assert "r2: 20 rows of odometry at 1.0 Hz" in lines
    assert "rssi: 120 measurements on 6 directed links, median 1 Hz each" in lines


@pytest.mark.parametrize(
    ("faulty_log", "level", "what"),
    [
        (log(), Level.PROBLEM, "lab: the log has no measurements"),
        (
            log(*ODOMETRY, *RSSI, *(Rssi("r1", "r2", 3.0 + k / 80, -60.0 - k) for k in range(1, 80))),
            Level.OK,
            "rssi: r2 measured r1 up to 80 times in a second, but only 50 per second are used",
        ),
        (log(*odometry("r1"), robots=("r1",)), Level.PROBLEM, "the log has only one robot"),
        (log(*odometry("r1"), robots=("r1",)), Level.OK, "lab: 1 robot (r1)"),
        (
            log(*odometry("r1"), *odometry("r2", 0.0, 5.0), *odometry("r3"), *RSSI),
            Level.WARNING,
            "r2: its odometry ends at t = 5 s, 14 s before its measurements",
        ),
        (log(*ODOMETRY), Level.PROBLEM, "the log has no measurements between robots"),
        (log(*ODOMETRY, *rssi("r1", "r2")), Level.PROBLEM, "no measurement links r3 to the rest"),
        (
            log(*ODOMETRY, *rssi("r1", "r2"), *rssi("r2", "r3")),
            Level.NOTE,
            "there are no direct measurements between r1 and r3",
        ),
        (log(*ODOMETRY, *rssi("r1", "r2"), *rssi("r2", "r3")), Level.NOTE, "r1 never measures r2"),
        (log(*odometry("r1"), *odometry("r2"), *RSSI), Level.PROBLEM, "r3: there is no odometry"),
        (
            log(*ODOMETRY, *odometry("r1", 25.5, 40.0), *RSSI),
            Level.WARNING,
            "r1: the odometry has 1 gap of more than 1 s; the longest lasts 5.5 s from t = 20 s",
        ),
        (
            log(*ODOMETRY, *RSSI, starts={"r1": Start(0.0, (0.0, 0.0, 0.0))}),
            Level.NOTE,
            "there is no initial pose for r2, r3",
        ),
        (log(*ODOMETRY, *RSSI), Level.NOTE, "there is no ground truth"),
        (log(*ODOMETRY, *RSSI, skipped={"landmarks": 7}), Level.WARNING, "7 left out: landmarks"),
        (log(*ODOMETRY, *RSSI, unread={"a.csv": "unknown"}), Level.WARNING, "a.csv is not read: unknown"),
        (
            log(*odometry("r1"), *odometry("r2"), *odometry("r3", 1000.0, 1020.0), *rssi("r1", "r3", 1000.0, 1010.0)),
            Level.PROBLEM,
            "r3: recorded from 1000 to 1020 s, but the team from 1 to 20 s; the clocks differ by 999 s",
        ),
        (JUMPED, Level.PROBLEM, "r2: its clock jumps by 1000001 s at 20 s"),
        (
            log(*ODOMETRY[:40], *odometry("r3", 12.0, 33.0), *rssi("r1", "r2"), *rssi("r3", "r2", 14.0, 17.0)),
            Level.WARNING,
            "r3: recorded from 13 to 33 s, but the team from 1 to 20 s",
        ),
        (
            log(*ODOMETRY, *RSSI, *odometry("r2", 21.0, 50.0)),
            Level.NOTE,
            "r2: recorded from 0 to 50 s, but the team from 0 to 20 s",
        ),
    ],
)
def test_findings_about_a_log(faulty_log: Log, level: Level, what: str) -> None:
    assert any(line.startswith(what) for line in texts(check_log(faulty_log), level)), check_log(faulty_log)


def test_a_heading_that_wraps_around_is_no_impossible_step() -> None:
    steps = [Displacement("r1", k / 2, k / 2 + 0.5, 0.1, 0.0, 0.1 - 2 * np.pi * (k % 12 == 0)) for k in range(40)]
    assert texts(check_log(log(*steps, *odometry("r2"), *odometry("r3"), *RSSI)), Level.WARNING) == []


def test_a_range_links_two_robots_in_both_directions() -> None:
    ranges = [Range("r1", "r2", 1.0, 3.0, 0.1), Range("r2", "r3", 1.0, 3.0, 0.1), Range("r3", "r1", 2.0, 3.0, 0.1)]
    assert not any(
        "never" in line or "no direct" in line for line in texts(check_log(log(*ODOMETRY, *ranges)), Level.NOTE)
    )


def test_clock_offsets_are_accepted_if_clocks_are_estimated() -> None:
    faulty_log = log(
        *odometry("r1"), *odometry("r2", 1000.0, 1020.0), *rssi("r1", "r2"), configuration={"clock": "estimated"}
    )
    assert not any("clocks differ" in line for line in texts(check_log(faulty_log), Level.PROBLEM))


@pytest.mark.parametrize("offset", [-4000.0, 95.0, 7205.0])
def test_odometry_of_one_robot_on_a_different_clock_is_reported(offset: float) -> None:
    faulty_log = log(*odometry("r1"), *odometry("r2", offset, offset + 20), *odometry("r3"), *RSSI)
    (line,) = (line for line in texts(check_log(faulty_log), Level.PROBLEM) if line.startswith("odometry of r2"))
    assert line.endswith(f"do not overlap: the clocks differ by {abs(offset):.0f} s")


@pytest.mark.parametrize("by", [-900.0, 3600.0])
def test_odometry_of_all_robots_on_a_different_clock_is_reported(by: float) -> None:
    faulty_log = log(*odometry("r1", by, by + 20), *odometry("r2", by, by + 20), *RSSI)
    lines = [line for line in texts(check_log(faulty_log), Level.PROBLEM) if line.startswith("odometry of r")]
    assert lines
    for line in lines:
        offset = float(line.rsplit("the clocks differ by ", 1)[1].removesuffix(" s"))
        assert abs(offset - abs(by)) <= 2.0, line


BOTH = [*rssi("r1", "r2"), *rssi("r2", "r1")]
LATER_ODOMETRY = odometry("r3", 1000.0, 1020.0)
LATER = [*odometry("r2", 95.0, 115.0), *rssi("r1", "r2", 95.0, 115.0)]


@pytest.mark.parametrize(
    ("faulty_log", "what"),
    [
        # Only the odometry of r3 is on another clock.
        (log(*ODOMETRY[:40], *LATER_ODOMETRY, *BOTH, *rssi("r3", "r1")), "r3: recorded from 1001 to 1020 s"),
        (JUMPED, "r2: its clock jumps"),
        # The median of the other robots' periods would be a time without any data.
        (
            log(*ODOMETRY[:40], *LATER_ODOMETRY, *BOTH, *rssi("r1", "r3", 1000.0, 1010.0)),
            "r3: recorded from 1000 to 1020 s",
        ),
        # With two robots, neither is the majority.
        (log(*odometry("r1"), *rssi("r2", "r1"), *LATER, robots=("r1", "r2")), "r1: recorded from 0 to 20 s"),
    ],
)
def test_one_error_gives_one_finding(faulty_log: Log, what: str) -> None:
    (line,) = texts(check_log(faulty_log), Level.PROBLEM)
    assert line.startswith(what)


def test_held_twists_are_counted_as_rows(tmp_path: Path) -> None:
    rows = [(t, robot) for t in (0, 1, 2, 3, 9, 10) for robot in ROBOTS if robot != "r2" or t not in (2, 3)]
    text = "t,robot,v,omega\n" + "".join(f"{t},{robot},0.2,0\n" for t, robot in rows)
    ranges = "t,from,to,range,sigma\n1,r1,r2,3,\n1,r2,r3,3,\n"
    for name, what in (("team.yaml", "robots: [r1, r2, r3]\n"), ("odometry.csv", text), ("ranges.csv", ranges)):
        (tmp_path / name).write_text(what)
    findings = check_log(formats.read(tmp_path))
    assert [line for line in texts(findings, Level.OK) if "rows" in line] == [
        "r1: 6 rows of odometry at 0.6 Hz",
        "r2: 4 rows of odometry at 0.4 Hz",
        "r3: 6 rows of odometry at 0.6 Hz",
    ]
    missing = [line.partition("; ")[2] for line in texts(findings, Level.WARNING)]
    assert missing == [
        f"the longest lasts {length} s from t = {at} s" for length, at in (("5.0", 4), ("7.0", 2), ("5.0", 4))
    ]


class TestInstallation:
    def test_the_current_installation_has_no_problems(self) -> None:
        assert texts(installation.installation(), Level.PROBLEM) == []

    def test_a_core_that_fails_or_gives_a_wrong_result_is_a_problem(self) -> None:
        def fails() -> float:
            raise ImportError("no _core")

        assert installation._core(fails).what == "the compiled core does not work: ImportError: no _core"
        assert "test problem is 0.5 m" in installation._core(lambda: 0.5).what
        assert installation._core(lambda: float("nan")).level == Level.PROBLEM

    def test_missing_packages_are_reported_with_a_pip_command(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(installation, "OPTIONAL", {"no_such_module": "pictures"})
        monkeypatch.setattr(installation, "REQUIRED", ("numpy", "no-such-package"))
        monkeypatch.setattr(installation, "DESCRIPTORS", 10**9)
        result = tuple(installation.installation())
        assert [f.advice for f in result if f.level == Level.NOTE] == [
            f"{sys.executable} -m pip install no_such_module"
        ]
        problems = texts(result, Level.PROBLEM)
        assert problems[0] == "not installed: no-such-package"
        assert problems[1].startswith("a process may open")
        assert texts(installation.installation(with_optional=False), Level.NOTE) == []


class TestJournal:
    ROSTER = Roster("lab", {"r1": None, "r2": None}, insecure=True)

    def written(self, path: Path, *, ticks: tuple[float, ...] = (0.5, 1.0)) -> Journal:
        journal = Journal.open(path, "r1", self.ROSTER, settings={}, keep=100.0, synchronous="normal")
        bundler = Bundler("lab", "r1", journal.epoch)
        for now in ticks:
            bundler.add(Odometry("r1", now - 0.5, now, 0.1, 0.0))
            own = [seal(bundle, UNSIGNED) for bundle in bundler.cut(now)]
            journal.commit_own(*own)
            journal.tick(now, own)
        journal.flush()
        return journal

    def test_an_intact_journal_is_described_while_open_and_after_closing(self, tmp_path: Path) -> None:
        journal = self.written(tmp_path / "r1.journal")
        during = tuple(check_journal(journal.path))
        journal.close()
        after = tuple(check_journal(journal.path))
        assert texts(during, Level.PROBLEM) == texts(during, Level.NOTE) == []
        assert during[0].what.endswith("in use by an agent")
        assert after[0].what.endswith("no agent has it open")
        assert after[0].what.startswith(f"{journal.path}: journal of r1 in team lab")
        assert after[1].what == "2 estimates in 1 run, from 0.5 to 1.0 s of its clock"
        assert after[2].what == f"r1:{journal.epoch:016x}: 2 bundles, 0 to 1"

    def test_a_damaged_journal_is_reported_and_left_unchanged(self, tmp_path: Path) -> None:
        journal = self.written(tmp_path / "r1.journal")
        journal.close()
        data = bytearray(journal.path.read_bytes())
        data[4096:8192] = b"\x55" * 4096
        journal.path.write_bytes(data)
        (finding,) = tuple(check_journal(journal.path))
        assert finding.level == Level.PROBLEM
        assert "damaged" in finding.what
        assert journal.path.read_bytes() == data

    def test_a_missing_file_and_a_file_that_is_not_a_journal_are_reported(self, tmp_path: Path) -> None:
        other = tmp_path / "notes.txt"
        other.write_text("hello")
        assert texts(check_journal(tmp_path / "gone"), Level.PROBLEM) == [f"{tmp_path / 'gone'}: no such file"]
        assert texts(check_journal(other), Level.PROBLEM) == [f"{other}: not a journal"]

    def test_a_missing_mark_file_and_a_backward_clock_step_are_reported(self, tmp_path: Path) -> None:
        journal = self.written(tmp_path / "r1.journal", ticks=(5.0, 5.5))
        journal.tick(2.0, [])
        journal.close()
        (tmp_path / "r1.journal-mark").unlink()
        notes = texts(check_journal(journal.path), Level.WARNING)
        assert notes[0] == "its clock went back 1 time, first at 5.5 s"
        assert "-mark is missing, so the agent cannot resume" in notes[1]

    def test_a_full_disk(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.written(tmp_path / "r1.journal").close()
        monkeypatch.setattr("dgorl.tools.diagnostics.journal.MIN_FREE_BYTES", 2**80)
        assert "MiB are left on its disk" in texts(check_journal(tmp_path / "r1.journal"), Level.PROBLEM)[0]


def test_a_team_that_does_not_move_is_reported_as_untested() -> None:
    stationary = log_of(np.array([[0.0, 0.0, 0.0], [5.0, 0.0, 1.0]]), np.zeros((130, 2, 2)))
    assert any("too little motion" in line for line in texts(check_log(stationary), Level.NOTE))


@pytest.mark.slow
def test_a_declared_carry_is_no_mistake(tmp_path: Path) -> None:
    write_folder(replace(wired_team(), truth={}), tmp_path / "log")
    with (tmp_path / "log" / "team.yaml").open("a") as team:
        team.write("carried: {r2: [[20, 35]]}\n")
    findings = check_log(formats.read(tmp_path / "log"))
    assert texts(findings, Level.PROBLEM) == texts(findings, Level.WARNING) == []
    assert any("left out: odometry while the robot was kidnapped" in line for line in texts(findings, Level.NOTE))


@pytest.mark.long
def test_odometry_that_ends_is_the_only_complaint() -> None:
    ends = lambda m: None if m.robot == "r2" and not isinstance(m, Range) and known_at(m) > 25.05 else m  # noqa: E731
    findings = check_log(with_mistakes(wired_team(), ends))
    assert texts(findings, Level.PROBLEM) == []
    assert texts(findings, Level.WARNING) == ["r2: its odometry ends at t = 25 s, 35 s before its measurements"]


@pytest.mark.parametrize("stays", [False, True])
@pytest.mark.parametrize("speeds", [(0.0, 0.0), (0.2, 0.0), (0.0, 0.2)])
def test_only_a_gap_at_rest_is_covered_by_stays_when_off(stays: bool, speeds: tuple[float, float]) -> None:
    own = [replace(m, v=speeds[m.start > 5]) for m in odometry("r1") if not 5 <= m.start < 12]
    measurements = sorted([*own, *odometry("r2"), *odometry("r3"), *RSSI], key=known_at)
    findings = check_log(log(*measurements, configuration={"motion": {"stays_when_off": stays}}))
    (gap,) = (finding for finding in findings if "1 gap" in finding.what)
    is_kept = stays and not any(speeds)
    assert gap.level is (Level.NOTE if is_kept else Level.WARNING)
    assert ("relocalized" in gap.advice) != is_kept
    assert ("stays_when_off: true" in gap.advice) == (not stays and not any(speeds))


def fixes(robot: str) -> list[Fix]:
    return [Fix(robot, float(k), 0.2 * k, 0.0, 0.0) for k in range(20)]


@pytest.mark.parametrize(
    ("rows", "beacons", "unlinked"),
    [
        ([*fixes("r1"), *fixes("r2"), *fixes("r3")], {}, None),
        ([*fixes("r1"), *fixes("r2")], {}, "r3"),
        ([*rssi("r1", "r2"), *fixes("r2"), *fixes("r3")], {}, None),
        ([*rssi("r1", "r2"), *fixes("r3")], {}, "r3"),
        ([*rssi("r1", "r2"), *rssi("a", "r1"), *rssi("b", "r3")], {"a": [0, 0], "b": [90, 0]}, None),
        ([*rssi("r1", "r2"), *rssi("a", "r1"), *fixes("r3")], {"a": [0, 0], "b": [90, 0]}, None),
        ([*rssi("r1", "r2"), *rssi("a", "r1"), *rssi("b", "r3")], {"a": [0, 0], "b": None}, "b, r3"),
    ],
)
def test_the_world_links_surveyed_beacons_and_fixes(rows: list, beacons: dict, unlinked: str | None) -> None:
    problems = texts(check_log(log(*ODOMETRY, *rows, configuration={"beacons": beacons})), Level.PROBLEM)
    assert problems == ([f"no measurement links {unlinked} to the rest of the team"] if unlinked else [])


@pytest.mark.parametrize(("moved", "is_named"), [([0], True), ([7], True), ([19], True), (range(7, 20), False)])
def test_a_stray_fix_is_named_but_a_lasting_correction_is_not(moved: Iterable[int], is_named: bool) -> None:
    rows = [replace(fix, y=4e4) if k in moved else fix for k, fix in enumerate(fixes("r1"))]
    warnings = texts(check_log(log(*ODOMETRY, *RSSI, *rows)), Level.WARNING)
    assert any("r1 has 1 stray position" in what for what in warnings) == is_named
