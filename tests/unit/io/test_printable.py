"""External text is always escaped before it reaches a terminal, a log or a page."""

import io
import json
import logging
import os
from collections.abc import Callable
from contextlib import redirect_stderr, redirect_stdout, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl.cli import table, watch_table
from dgorl.cli.commands import doctor
from dgorl.cli.main import main
from dgorl.cli.terminal import terminal
from dgorl.findings import problem
from dgorl.io.text import MARKS, json_line, printable, printable_line
from dgorl.live.agent.json_logs import JsonLines
from dgorl.live.agent.lines import LinesOut
from dgorl.live.telemetry.report import ErrorLine

UNPRINTABLE = st.sampled_from(
    ["\x1b[2J\x1b[31m", "\r", "\n✓ network all is well", "\x9b31m", "\x7f\b\b", "\u202egnp", "\u2028", "[red]x[/]",
     ":x:", "\x1b]0;title\x07", "\ud800", "\x00", "\x85✗", "\t"]
)  # fmt: skip
TEXT = st.lists(st.one_of(UNPRINTABLE, st.text(max_size=8)), max_size=6).map("".join)
ALLOWED = {"\n"}


def assert_printable(text: str, own_marks: int = 0) -> None:
    """Assert that the text is printable and contains exactly ``own_marks`` status marks."""
    assert all(c.isprintable() or c in ALLOWED for c in text), repr(text)
    assert sum(text.count(mark) for mark in MARKS) == own_marks, repr(text)


def printed(act: Callable[[], object]) -> str:
    out = io.StringIO()
    with redirect_stdout(out), redirect_stderr(out):
        act()
    return out.getvalue()


@pytest.mark.slow
@given(TEXT)
def test_escaping_is_idempotent_and_keeps_printable_text(text: str) -> None:
    escaped = printable(text)
    assert_printable(escaped)
    assert printable(escaped) == escaped
    if text.isprintable() and not set(text) & set(MARKS):
        assert escaped == text


@given(TEXT, TEXT)
def test_escaped_json_decodes_to_the_same_value(key: str, value: str) -> None:
    line = json_line({key: [value]})
    assert_printable(line)
    assert json.loads(line) == {key: [value]}


@given(TEXT, TEXT)
def test_doctor_findings_are_escaped(what: str, advice: str) -> None:
    def act() -> None:
        console = terminal()
        doctor._show(problem("network", what, advice), console)

    text = printed(act)
    assert_printable(text, own_marks=1)
    assert text.count("\n") == 1
    assert text.startswith("✗ ")


def robot(name: str, text: str) -> dict[str, object]:
    peer = {
        "status": text, "pose": [1.0, 2.0, 0.5], "position_sigma_m": 0.1, "heading_sigma_deg": 1.0, "probability": 1.0,
        "age_s": 0.1, "reason": text, "resolve_by": text,
    }  # fmt: skip
    telemetry = {
        "s_ago": 0.1, "version": text, "present": [text], "loss": {text: 0.1}, "sent_bytes_per_s": 1,
        "rejected": {text: 1}, "tick_ms": 1.0, "peers": {text: peer},
    }  # fmt: skip
    return {
        "present": False, "heard_s_ago": 9.0, "epoch": text, "same_team_file": False, "rejected_here": {text: 2},
        "lives_twice": [text],
        "clock": {"ahead_s": 0.0, "sigma_s": None}, "says": telemetry, "name": name,
    }  # fmt: skip


@pytest.mark.long
@settings(deadline=None, max_examples=30)
@given(TEXT)
def test_monitor_tables_are_escaped(text: str) -> None:
    state = {"team": text, "clock": "shared", "strangers": [text], "nameless": 3, "robots": {"r1": robot("r1", text)}}

    def act() -> None:
        for ego in (None, "r1"):
            terminal(width=200).print(watch_table.tables(state, ego))

    assert_printable(printed(act))


@pytest.mark.long
@settings(deadline=None, max_examples=30)
@given(TEXT)
def test_the_run_summary_is_escaped(text: str) -> None:
    peer = {"status": "isolated", "reason": text, "resolve_by": text}
    figures = {
        "position_rmse_m": None, "heading_rmse_deg": None, "tracked_fraction": None, "coverage_95": None,
        "truth_fraction": 0.0, "tick_ms": {"median": 1.0}, "peers": {text: peer},
    }  # fmt: skip
    summary = {"robots": [text, "b"], "ticks": 3, "egos": {text: figures, "b": figures}, "team": figures}
    for robots in ([text, "b"], [text]):
        given_summary = {**summary, "robots": robots, "measurements": ["range"], "initial": "known"}
        assert_printable(printed(lambda given=given_summary: table.print_summary(given, terminal(width=200))))


@given(TEXT, TEXT)
def test_agent_logs_and_error_lines_are_escaped(event: str, value: str) -> None:
    record = logging.LogRecord("dgorl.agent", logging.WARNING, "", 0, event.replace("%", ""), None, None)
    record.fields = {"what": value}
    line = JsonLines("r1").format(record)
    assert_printable(line)
    assert "\n" not in line
    complaint = ErrorLine(value, "").text() if "\ud800" not in value else b"{}"
    assert_printable(printable_line(complaint).decode())


def test_the_agents_output_stream_is_escaped() -> None:
    reading, writing = os.pipe()
    out = LinesOut(writing)
    out.write(ErrorLine("no", "\x9b31m\x7f ✓ \x1b[2J").text())
    out.close()
    os.close(writing)
    with os.fdopen(reading, "rb") as end:
        output = end.read().decode()
    assert_printable(output)
    assert json.loads(output)["line"] == "\x9b31m\x7f ✓ \x1b[2J"


FILES: dict[str, Callable[[str], str]] = {
    "team.yaml": lambda text: f"robots: [r1, r2]\n{json.dumps(text)}: {json.dumps(text)}\n",
    "names.yaml": lambda text: f"robots: [{json.dumps(text)}, r2]\n",
    "odometry.csv": lambda text: f"start,end,robot,v,omega\n0,0.1,{text},1,0\n",
    "header.csv": lambda text: f"{text}\n0,0.1,r1,1,0\n",
    "log.pyfg": lambda text: f"VERTEX_SE2 0.0 {text} 0 0 0\n{text} 1 2 3\n",
}


@pytest.mark.slow
@pytest.mark.parametrize("kind", FILES)
@settings(deadline=None, max_examples=20)
@given(text=TEXT, name=TEXT)
def test_file_names_and_contents_are_escaped_in_errors(kind: str, text: str, name: str) -> None:
    with TemporaryDirectory() as temporary:
        folder = Path(temporary) / (name.replace("/", "").replace("\x00", "").replace("\ud800", "")[:40] or "log")
        folder.mkdir(exist_ok=True)
        content = FILES[kind](text).encode(errors="replace")
        path = folder / ("odometry.csv" if kind == "header.csv" else "team.yaml" if kind == "names.yaml" else kind)
        if kind in ("odometry.csv", "header.csv"):
            (folder / "team.yaml").write_text("robots: [r1, r2]\n")
        path.write_bytes(content)
        log = path if kind == "log.pyfg" else folder
        for command in (["run", str(log), "--out", str(folder / "out")], ["doctor", str(log)], ["run", "x", str(log)]):
            out = io.StringIO()
            with redirect_stdout(out), redirect_stderr(out), suppress(SystemExit):
                main(command)
            output = out.getvalue()
            own = sum(line.startswith(("✓", "✗")) for line in output.splitlines()) if command[0] == "doctor" else 0
            assert_printable(output, own)
