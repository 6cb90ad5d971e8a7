"""A repeated warning is logged once, and then as one count per minute."""

import io
import json
import logging
from collections import Counter
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dgorl.live.agent import json_logs
from dgorl.live.agent.json_logs import MOST_KINDS, SUMMARY_INTERVAL_S, JsonLines, RateLimitedHandler, Repeats

events = st.lists(st.tuples(st.sampled_from("abc"), st.floats(0.0, 20.0)), max_size=60)


@given(events)
def test_every_repeat_is_counted_in_few_lines(gaps: list[tuple[str, float]]) -> None:
    repeats, now = Repeats(), 100.0
    logged_at: dict[str, list[float]] = {}
    counted: Counter[str] = Counter()
    for kind, gap in gaps:
        now += gap
        if repeats.first(kind, now):
            logged_at.setdefault(kind, []).append(now)
            counted[kind] += 1
        for again, times, within in repeats.due(now):
            assert times > 0
            assert within >= SUMMARY_INTERVAL_S
            logged_at.setdefault(again, []).append(now)
            counted[again] += times
    for again, times, _ in repeats.due(now, flush_all=True):
        counted[again] += times
    assert counted == Counter(kind for kind, _ in gaps)
    for stamps in logged_at.values():
        assert all(later - earlier >= SUMMARY_INTERVAL_S for earlier, later in pairwise(stamps))


def test_a_warning_is_logged_again_after_a_quiet_minute() -> None:
    repeats = Repeats()
    assert repeats.first("x", 0.0)
    assert not repeats.first("x", 59.0)
    assert repeats.due(60.0) == [("x", 1, 60.0)]
    assert repeats.due(125.0) == []
    assert repeats.first("x", 126.0)


def test_the_number_of_tracked_kinds_is_bounded() -> None:
    repeats = Repeats()
    counted = sum(repeats.first(f"kind {k}", 0.0) for k in range(10 * MOST_KINDS))
    assert counted == MOST_KINDS + 1
    assert repeats.due(SUMMARY_INTERVAL_S) == [(None, 9 * MOST_KINDS - 1, SUMMARY_INTERVAL_S)]


def test_the_handler_summarizes_repeats(monkeypatch: pytest.MonkeyPatch) -> None:
    now = [0.0]
    monkeypatch.setattr(json_logs.time, "monotonic", lambda: now[0])
    stream = io.StringIO()
    handler = RateLimitedHandler(stream)
    handler.setFormatter(JsonLines("r1"))
    logger = logging.Logger("test")
    logger.addHandler(handler)
    for k in range(500):
        now[0] = k * 0.1
        logger.warning("bad line", extra={"fields": {"line": f"\x1b {k}"}})
        logger.error("not taken", extra={"fields": {"from": "r2"}, "kind": f"r{k % 2}"})
        logger.info("as always")
        handler.write_summaries()
    lines = [json.loads(line) for line in stream.getvalue().splitlines()]
    assert Counter(line["event"] for line in lines) == {"bad line": 1, "not taken": 2, "as always": 500}
    stream.truncate(0)
    now[0] = 61.0
    handler.write_summaries()
    handler.write_summaries()
    counts = [json.loads(line) for line in stream.getvalue().strip("\x00").splitlines()]
    assert [(c["level"], c["event"], c["times"], c.get("of")) for c in counts] == [
        ("warning", "bad line", 499, None),
        ("error", "not taken", 249, "r0"),
        ("error", "not taken", 249, "r1"),
    ]
