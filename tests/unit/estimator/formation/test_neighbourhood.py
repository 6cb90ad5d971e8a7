"""Neighborhood selection in a large team: direct neighbors first, then their neighbors, with hysteresis."""

from itertools import pairwise

from hypothesis import given
from hypothesis import strategies as st

from dgorl.estimator.formation.neighborhood import members

NAMES = [f"r{k}" for k in range(1, 13)]


def linked(*pairs):
    links = {}
    for a, b, count in pairs:
        links.setdefault(a, {})[b] = links.setdefault(b, {})[a] = count
    return links


def test_direct_neighbors_are_chosen_before_indirect_ones():
    direct = ("r1", "r2", 5), ("r1", "r3", 5)
    links = linked(*direct, ("r2", "r4", 50), ("r3", "r5", 20), ("r3", "r4", 1), ("r4", "r6", 90))
    assert members(links, "r1", 3, NAMES, ()) == {"r1", "r2", "r3"}
    assert members(links, "r1", 4, NAMES, ()) == {"r1", "r2", "r3", "r4"}
    assert members(links, "r1", 5, NAMES, ()) == {"r1", "r2", "r3", "r4", "r5"}, "robots two hops away are added next"
    assert members(links, "r1", 9, NAMES, ()) == {f"r{k}" for k in range(1, 7)}, (
        "robots without a path to r1 are left out"
    )


def test_a_member_stays_until_another_robot_has_twice_as_many_measurements():
    links = linked(("r1", "r2", 20), ("r1", "r3", 19), ("r1", "r4", 11))
    assert members(links, "r1", 3, NAMES, ()) == {"r1", "r2", "r3"}
    assert members(links, "r1", 3, NAMES, {"r1", "r2", "r4"}) == {"r1", "r2", "r4"}
    assert members(links, "r1", 3, NAMES, {"r1", "r3", "r5"}) == {"r1", "r2", "r3"}, "an unlinked member is replaced"


def test_a_robot_without_links_keeps_its_previous_members():
    assert members({}, "r1", 4, NAMES, {"r1", "r7", "r8"}) == {"r1", "r7", "r8"}
    assert members({}, "r1", 4, [], {"r1", "r7", "r8"}) == {"r1"}, "members that no longer exist are dropped"


COUNTS = st.dictionaries(st.tuples(st.sampled_from(NAMES), st.sampled_from(NAMES)), st.integers(1, 40), max_size=40)


@given(COUNTS, st.integers(3, 12), st.sets(st.sampled_from(NAMES)), st.randoms(use_true_random=False))
def test_the_selection_is_order_independent_and_converges(counts, limit, before, random):
    rows = [(a, b, n) for (a, b), n in counts.items() if a < b]
    result = members(linked(*rows), "r1", limit, NAMES, before)
    assert "r1" in result
    assert len(result) <= limit
    shuffled = random.sample(rows, len(rows)), random.sample(NAMES, len(NAMES))
    assert members(linked(*shuffled[0]), "r1", limit, shuffled[1], before) == result
    chosen = [result]
    for _ in range(4):
        chosen.append(members(linked(*rows), "r1", limit, NAMES, chosen[-1]))
    assert all(a == b for a, b in pairwise(chosen[1:])), "the selection is stable for constant links"
