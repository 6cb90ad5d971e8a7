"""The safeguards, and how each one is switched off. The product has no setting for that."""

from collections.abc import Callable, Mapping
from math import inf
from typing import Any

from benchmarks.safeguards.patches import Switch
from dgorl.estimator.optimization.graph.propagation import TagState
from dgorl.estimator.output.tags import estimate_tag
from dgorl.estimator.tracking import model

BLOCKED = ("nlos", "racks", "obstructed")
FAULTS = ("faulty", "kidnapped")
MISLEADING = ("stuck", "obstructed", *FAULTS)
MAPPED = ("right_map", "heavy_walls")
OBSTACLES = "sensors.statistics:STATISTICS.obstacles"
FILTER = "sensors.statistics:STATISTICS.filter"
_describe_source = model._describe_source


def _always(result: object) -> Callable[..., object]:
    return lambda *_, **__: result


def _argument(index: int) -> Callable[..., object]:
    return lambda *arguments, **_: arguments[index]


def _bypass(title: str, target: str, replacement: object, families: tuple[str, ...] = ()) -> Switch:
    return Switch(title, {target: replacement}, families, target)


def _veto(title: str, name: str, replacement: object, families: tuple[str, ...]) -> Switch:
    return Switch(title, {f"expansion.beam:{name}": replacement}, families, "expansion.beam:_find_agreed_pairs")


def _estimate_unchecked_tag(tag: TagState, *arguments: Any) -> object:
    return estimate_tag(tag._replace(is_too_fast=False, has_anchor_misfit=False), *arguments)


def _describe_clear_source(*arguments: object) -> model.CoreSource:
    return _describe_source(*arguments)._replace(can_be_blocked=False)  # type: ignore[arg-type]


SWITCHES: Mapping[str, Switch] = {
    "nlos": Switch("NLOS branches", {"tracking.model:_describe_source": _describe_clear_source}, ("nlos",)),
    "chain": Switch(
        "The chain of long NLOS",
        dict.fromkeys(
            ("optimization.graph.stretches:with_stretches", "expansion.hypothesis_graph:with_stretches"), _argument(1)
        ),
        BLOCKED,
    ),
    "clutter": Switch("Clutter", {f"{FILTER}.clutter_cost": 99.0}, ("clutter", "racks")),
    "parked": Switch("Parked links", {f"{FILTER}.parked_aging": 1.0}, ("parked",)),
    "faults": Switch("The fault test", {f"{FILTER}.fault_cost": 1e9}, FAULTS),
    "exclusion": _bypass("Exclusion", "expansion.beam:find_faults", _always(frozenset()), (*FAULTS, "stuck")),
    "odometry_faults": Switch(
        "Odometry faults", {f"{FILTER}.stall_cost": 99.0, f"{FILTER}.failure_cost": 99.0}, ("stalled",)
    ),
    "gyro": Switch(
        "The gyro checks",
        dict.fromkeys(("sensors.gyro:GyroCheck.after", "sensors.gyro:GyroRun.compared"), _argument(0))
        | {"sensors.gyro:GyroDoubt.after": lambda doubt, _: (doubt, 0.0)},
        ("gyro",),
    ),
    "beacon": _veto("The veto of a beacon's flip", "_make_beacon_flip_test", _always(_always(False)), ("beacon",)),
    "rigid": _veto("The veto of a free rotation", "select_rigid_pairs", _argument(3), ("beacon", *FAULTS)),
    "same": _bypass(
        "The veto of a pose that has changed", "expansion.beam:has_same_position", _always(True), MISLEADING
    ),
    "strayed": _bypass(
        "The refusal of a replay", "tracking.initiation.proposals:_find_strays", _always([]), MISLEADING
    ),
    "verification": _bypass(
        "Verification", "pipeline.steps.verify:verify", _always(None), ("kidnapped", "moved", "wrong_start")
    ),
    "confirmation": Switch(
        "The confirmation of restarts and fixes", {f"{FILTER}.confirming_keyframes": 0.0}, ("moved", "wrong_fixes")
    ),
    "disputes": Switch("Disputes about fixes", {"pipeline.algorithm_3:check_fixes": _argument(0)}, ("wrong_fixes",)),
    "docks": _bypass(
        "The test of the docks' headings",
        "pipeline.steps.check_fixes:_count_misleading_docks",
        _always(0),
        ("reversed_fixes",),
    ),
    "split": Switch(
        "Splitting components",
        {"tracking.tuning:TRACKING.split_sigma_m": inf},
        ("parting",),
        "pipeline.steps.split:find_groups",
    ),
    "initiation": Switch(
        "The widening in track initiation",
        {"tracking.initiation.tuning:INITIATION.replay_variance_factor": 1.0},
        ("creeping",),
    ),
    "matching": Switch("Map matching", {f"{OBSTACLES}.matching_travel_m": inf}, MAPPED),
    "particles": Switch("Monte Carlo localization", {"pipeline.algorithm_3:localize_on_map": _argument(0)}, MAPPED),
    "judging": _bypass("The particles' refusal of a merge", "pipeline.steps.expand:passes_map", _always(True), MAPPED),
    "mismatch": Switch(
        "The widening for a mismatch",
        {"tracking.tuning:TRACKING.widening_sigmas": 1e3},
        ("clutter", "kidnapped", "wrong_start"),
        "tracking.track:excess_of",
    ),
    "tempering": Switch("Tempering", {f"{FILTER}.tempering": 1.0}, ("lanes", "racks")),
    "splitting": Switch("Splitting hypotheses", {f"{FILTER}.largest_second_order_m": inf}, ("lanes", "tags", "beacon")),
    "tags": Switch("The checks of tags", {"output.world_view:estimate_tag": _estimate_unchecked_tag}, ("anchors",)),
    "bounds": Switch(
        "Range bounds", {"output.view:RobotView._with_range_bounds": _always({})}, ("kidnapped", "wrong_start")
    ),
}


def find_switch(name: str) -> Switch:
    """Return the switch with this name. Names that ``+`` joins give a switch for all of them."""
    first, _, rest = name.partition("+")
    return SWITCHES[first].combined_with(find_switch(rest)) if rest else SWITCHES[first]
