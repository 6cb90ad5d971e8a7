"""A symmetry changes nothing, and true information does no harm. The benchmark ``relations`` has a hundred teams."""

import pytest

from tests.support.relations.comparison import Comparison, Score, compare
from tests.support.relations.teams import draw_team

IN_HALLS = 0, 3, 6, 9
IN_THE_OFFICE = 1, 2


@pytest.mark.long
def test_no_team_is_better_without_its_map_and_at_most_one_fails_another_relation():
    """A relation cannot hold for every team, because rounding decides whether the search finds a second optimum.

    In team 6, two headings fit a parked robot about equally well. It stays ambiguous only if both are found.
    """
    compared = {number: compare(draw_team(number)) for number in (*IN_HALLS, *IN_THE_OFFICE)}
    assert min(map(len, compared.values())) >= 5
    failed = [(number, each.variant) for number, own in compared.items() for each in own if each.fails]
    assert "No map" not in {variant for _, variant in failed}
    assert len({number for number, _ in failed}) <= 1, failed


@pytest.mark.parametrize(
    ("variant", "of_variant", "fails"),
    [
        ("No map", Score(0.9, 0.5, 2.0), True),
        ("No map", Score(0.5, 0.9, 2.0), True),
        ("No map", Score(0.1, 0.1, 30.0), False),
        ("Other names", Score(0.1, 0.5, 2.0), True),
        ("Other names", Score(0.5, 0.5, 8.0), True),
        ("Other names", Score(0.6, 0.4, 0.0), False),
    ],
)
def test_a_removal_may_only_lose_and_a_symmetry_may_neither_gain_nor_lose(variant, of_variant, fails):
    assert Comparison(variant, Score(0.5, 0.5, 2.0), of_variant).fails is fails
