"""The benchmark switches safeguards off only for a while, and replays only the teams that they affect."""

from math import nan

import pytest
from benchmarks.gate.results import Result
from benchmarks.safeguards.__main__ import main
from benchmarks.safeguards.patches import Switch, applied, resolve, watching
from benchmarks.safeguards.switches import SWITCHES, find_switch
from benchmarks.safeguards.worth import describe

from dgorl.estimator.tracking import track


@pytest.mark.parametrize("name", SWITCHES)
def test_a_switch_changes_its_targets_and_restores_them(name):
    changes = SWITCHES[name].changes
    before = {target: getattr(*resolve(target)) for target in changes}
    with applied(changes):
        assert all(getattr(*resolve(target)) != value for target, value in before.items())
    assert {target: getattr(*resolve(target)) for target in changes} == before


@pytest.mark.parametrize(("misfit", "acts"), [((10.0, 10.0), False), ((100.0, 10.0), True)])
def test_a_switch_acts_only_if_it_would_change_a_decision(misfit, acts):
    expected = track.excess_of(misfit)
    with watching({name: SWITCHES[name] for name in ("mismatch", "clutter")}) as acting:
        assert track.excess_of(misfit) == expected
    assert acting == ({"mismatch", "clutter"} if acts else {"clutter"})


def test_two_switches_together_concern_the_families_of_both():
    assert find_switch("clutter+parked").families == ("clutter", "racks", "parked")
    assert SWITCHES["clutter"].combined_with(Switch("It", {})).families == ()


def test_a_row_averages_the_teams_that_have_changed():
    usual = Result(1.0, 0.2, 0.9, 0.95, 0.0, nan)
    pairs = [(usual, usual), *((usual, usual._replace(score=score, misled_s=4.0)) for score in (2.0, 4.0))]
    row = describe(Switch("It", {}), pairs)
    assert row == [
        "It",
        "all",
        "3",
        "2",
        "+2.00 ± 1.00",
        "+0.00 ± 0.00",
        "+0.00 ± 0.00",
        "+0.00 ± 0.00",
        "+4.00 ± 0.00",
        "–",
    ]


def test_an_unknown_name_lists_the_safeguards(capsys):
    with pytest.raises(SystemExit):
        main(["clutter+luck"])
    assert "no safeguard is called luck. Choose from nlos" in capsys.readouterr().err
