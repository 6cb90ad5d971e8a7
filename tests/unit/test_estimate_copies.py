"""An estimate can be copied although its graph refers to the estimator's state."""

import copy
import dataclasses
import pickle

from dgorl import Scenario, localize, simulate


def test_an_estimate_supports_asdict_deepcopy_and_pickle() -> None:
    *_, tick = localize(simulate(Scenario(robots=2, area=15.0, steps=14, sensors=("range",))), initial="known")
    estimate = tick.estimates["r1"]
    assert dataclasses.asdict(estimate)["peers"]["r2"]["status"] == estimate["r2"].status
    for other in (copy.deepcopy(estimate), pickle.loads(pickle.dumps(estimate))):
        assert other == estimate
        assert other.graph.edges == estimate.graph.edges != ()
