"""The method's tables of odometry models agree with the tracker's statistics."""

import re
from dataclasses import fields
from math import ceil

from dgorl.estimator.sensors.statistics import STATISTICS
from tests.docs.pages import ROOT


def rows_of(header):
    table = (ROOT / "docs" / "method" / "sensors.md").read_text("utf-8").split(header)[1].split("\n\n")[0]
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in table.splitlines()[2:]]


def test_each_model_is_listed_with_the_prior_of_its_turn_scale():
    listed = {name.lower(): turns for name, _, turns in rows_of("| Model | Odometry | Turns |")}
    assert listed.keys() == {each.name for each in fields(STATISTICS.odometry_models)}
    for name, turns in listed.items():
        odometry = getattr(STATISTICS.odometry_models, name)
        assert f"within {ceil(round(100 * odometry.turn_scale, 6))} %" in turns.lower()
        assert (f"{odometry.typical_turn_scale:g} times" in turns) == (odometry.typical_turn_scale != 1.0)


def test_each_odometry_type_is_listed_with_its_models():
    listed = {
        kind: re.findall(r"\w[\w ]*", f"{usual}, {others}".lower())
        for kinds, usual, others in rows_of("| Odometry type | Usual model | Other models |")
        for kind in re.findall(r"`(\w+)`", kinds) or [None]
    }
    assert listed == {
        kind: [*odds, *(f"{name} with a skid" for name in STATISTICS.skid_odds.get(kind, ()))]
        for kind, odds in STATISTICS.model_odds.items()
    }
