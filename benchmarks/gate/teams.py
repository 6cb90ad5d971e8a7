"""The gate's teams, in families that each stress one part of the estimator.

The families whose names end in ``fixes`` or ``map`` score the world poses too, and ``anchors`` scores a tag in the
world frame. ``restored`` scores an estimator that restarts from its saved state halfway. ``right_map``, ``wrong_map``
and ``no_map`` drive through the same buildings. ``heavy_walls`` has one lidar (even numbers) or anchors (odd ones), and
scores only the world poses of the robots without a lidar. The recorded teams ``office1``, ``office3`` and ``office5``
are one robot among WiFi anchors with a site map, so its world pose is scored.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from math import inf
from typing import NamedTuple

from benchmarks import faults, shifts, tag_population, teams
from benchmarks.gate import mishaps
from benchmarks.population import Team, draw_team
from benchmarks.teams import REAL_RADIOS
from dgorl import Log, Measurement, Odometry, Range, Scenario, simulate
from dgorl.cli.floor_options import FLOOR_TEAM
from dgorl.occupancy.grid import OccupancyMap
from dgorl.sensing.height_offsets import USUAL_SIGMA_M

DURATION_S, MOST_ROBOTS = 80.0, 4
"""Most families are this short and small, so that more teams fit into the gate's time."""
LARGE_TEAMS = (8, 12, 10, 20)
ERRANDS_S = 120.0
HEAVY_WALLS_S = 90.0
SHIFT_S = 360.0
BREAK_S = 600.0
SHIFT_AREA_M = 110.0
"""On a larger site, robots would not return from a distant errand within so short a shift."""
STRAIGHT_S = 300.0
"""The false information that straight driving can give takes minutes to build up."""
SKIDDING_TURN_SCALE = 0.62
TRACKER = "tracker"
ROUND_SPAN = 10_080
"""The numbers of each further round are higher by this much. It is a multiple of each family's number of variants."""


class GateTeam(NamedTuple):
    """One team of a family, with ``known`` or ``unknown`` initial poses, or for the ``TRACKER`` alone."""

    family: str
    number: int
    initial: str
    recording: str = ""
    """The name of a real team, which replaces its number."""

    @property
    def name(self) -> str:
        return f"{self.family}/{self.recording or self.number}/{self.initial}"

    def simulate(self) -> Log:
        """Return the team's log with ground truth."""
        return FAMILIES[self.family](self.number)


def _varied(number: int, **changes: object) -> Team:
    """Return a short and small variant of a random team. It has a line of sight unless the changes say otherwise."""
    team = draw_team(number)
    clear = {name: getattr(Scenario, name) for name in ("racks", "nlos", "nlos_burst", "nlos_excess")}
    route = team.scenario.route if team.scenario.route in ("none", "warehouse") else "warehouse"
    period = max(team.scenario.period, 0.25)
    size = {"robots": min(team.scenario.robots, MOST_ROBOTS), "period": period, "steps": round(DURATION_S / period)}
    scenario = replace(team.scenario, **(clear | size | {"route": route, "parked": 3.0} | changes))
    return replace(team, scenario=scenario, late_start_s=0.0)


def _convoy(number: int) -> Log:
    """Simulate a team without relative motion. Precise ranges must not find its rotation in the odometry's noise."""
    route = ("convoy", "formation", "mowing")[number // 2 % 3]
    return _varied(number, route=route, **{"range_sigma": 0.03} if number % 4 == 1 else {}).simulate()


def _skid_steering(number: int) -> Log:
    return _varied(number, odometry_type="skid_steer", gyro=number % 3 == 0).simulate()


def _nlos(number: int) -> Log:
    if number // 2 % 2:
        return _varied(number, route="warehouse", racks=0.4).simulate()
    return _varied(number, nlos=0.2, nlos_burst=2.5, nlos_excess=0.9).simulate()


def _obstructed(number: int) -> Log:
    """Simulate a site on which a third of the ranges are blocked, by people who pass or by racks that stay."""
    obstacles = {"racks": 0.8} if number % 2 else {"nlos": 0.3, "nlos_burst": 2.5, "nlos_excess": 0.9}
    return _varied(number, robots=4, route="warehouse", **obstacles).simulate()


def _rssi(number: int) -> Log:
    """Simulate the paper's experiment, or correlated shadowing that is not declared, alone or beside ranges."""
    if number % 3 == 0:
        return simulate(Scenario(seed=number, robots=4, area=20.0, steps=160))
    beside_ranges = {"sensors": ("range", "rssi"), "racks": 0.4} if number % 3 == 1 else {}
    return simulate(replace(teams.RSSI, seed=number, area=16.0, steps=160, gyro=number % 4 < 2, **beside_ranges))


def _other_sensors(number: int) -> Log:
    choices: tuple[dict[str, object], ...] = (
        {"sensors": ("bearing",)},
        {"sensors": ("range", "bearing")},
        {"sensors": ("pose",), "nlos": 0.25},
        {"antennas": 2, "robots": 3},
        {"beacons": 3, "surveyed": True},
        {"beacons": 2},
        {"odometry_type": "visual_inertial", "drones": 2},
    )
    return _varied(number, **choices[number % len(choices)]).simulate()


def _take_off_levels(number: int) -> Log:
    """Simulate drones that count their heights from different levels, alone or above a ground robot."""
    drones = {"drones": 3, "robots": 3 + number // 2 % 2, "take_off_levels": 1.0 + number % 3}
    log = _varied(number, odometry_type="visual_inertial", **drones).simulate()
    return replace(log, configuration={**log.configuration, "priors": {"height_offset": USUAL_SIGMA_M}})


def _uncalibrated(number: int) -> Log:
    """Simulate errors that no setting declares: of the wheels, or of the ranges' offset, scale, time or noise."""
    of_wheels = ({"wheel_scale": 1.08}, {"wheel_lag": 0.3}, {"odometry_noise": 2.5})
    of_ranges: tuple[Callable[[Range], Range], ...] = (
        lambda m: replace(m, range=m.range + 0.75),
        lambda m: replace(m, range=m.range * 1.05),
        lambda m: replace(m, stamp=m.stamp + 0.5),
        lambda m: replace(m, sigma=0.01),
    )
    kind = number % (len(of_wheels) + len(of_ranges))
    if kind < len(of_wheels):
        return _varied(number, **of_wheels[kind]).simulate()
    log, change = _varied(number).simulate(), of_ranges[kind - len(of_wheels)]
    return replace(log, measurements=tuple(change(m) if isinstance(m, Range) else m for m in log.measurements))


def _faulty(number: int) -> Log:
    scenario = replace(faults.TEAM, seed=number, robots=3 + number // 2 % 2, area=16.0, steps=180, gyro=number % 3 == 0)
    kinds: tuple[Callable[[Scenario], Log], ...] = (
        faults.long_ranges,
        lambda each: faults.long_ranges(each, onset=0.0),
        faults.frozen_odometry,
        faults.outage,
        lambda each: faults.with_fault(each, lambda m, elapsed: m if elapsed % 20.0 > 1.5 else None),
        lambda each: faults.with_fault(each, _with_odometry(lambda m: replace(m, v=m.v + 0.8), 6.0)),
        lambda each: faults.with_fault(each, _with_odometry(lambda m: replace(m, omega=m.omega + 0.2), 3.0)),
        lambda each: faults.with_fault(each, _with_odometry(lambda m: replace(m, start=m.start + 4, end=m.end + 4))),
    )
    return kinds[number // 2 % len(kinds)](scenario)


def _with_odometry(
    change: Callable[[Odometry], Odometry], duration_s: float = inf
) -> Callable[[Measurement, float], Measurement]:
    """Return the fault that changes a robot's odometry for some time."""
    return lambda m, elapsed: change(m) if isinstance(m, Odometry) and elapsed <= duration_s else m


def _kidnapped(number: int) -> Log:
    """Half of the teams are pairs with the paper's odometry noise, whose single link can hide the move."""
    if number // 2 % 2:
        return _varied(number, route="warehouse", teleport=f"r2@35:{3 + number % 5}").simulate()
    log = simulate(Scenario(seed=number, robots=2, area=12.0, steps=240, sensors=("range",), teleport="r2@60:6"))
    return replace(log, configuration={}) if number % 2 else log


def _stalled(number: int) -> Log:
    """Two of three teams have gyros, and every sixth is too large to keep hypotheses about the wheels of each robot."""
    stall = f"r2@{35 + number % 4 * 1.3:g}:{(4, 8, 20)[number // 2 % 3]}"
    size = {"robots": 9, "area": 24.0, "period": 0.5, "steps": 130} if number % 12 in (4, 7) else {}
    return _varied(number, route="warehouse", gyro=number % 3 > 0, stall=stall, **size).simulate()


def _large(number: int) -> Log:
    robots = LARGE_TEAMS[number % len(LARGE_TEAMS)]
    scenario = replace(teams.UWB, seed=number, robots=robots, area=2.0 * robots + 12.0, period=0.5, steps=120)
    return simulate(replace(scenario, gyro=number % 3 == 0))


def _shift(number: int) -> Log:
    site = list(shifts.SITES)[number // 3 % len(shifts.SITES)]
    scenario = shifts.draw_shift(site, number, SHIFT_S)
    robots = min(scenario.robots, MOST_ROBOTS)
    area = min(scenario.area, SHIFT_AREA_M)
    return simulate(replace(scenario, area=area, robots=robots, switched_off=min(scenario.switched_off, robots)))


def _cluttered(number: int) -> Log:
    """Simulate errands among rows of racks. The shifts have too few warehouses for a significant result."""
    steps = round(ERRANDS_S / shifts.TEAM.period)
    scenario = replace(shifts.SITES["warehouse"], robots=MOST_ROBOTS, steps=steps, parked=3.0)
    return simulate(replace(scenario, seed=number, gyro=number % 2 == 0))


def _drive_straight(number: int, **changes: object) -> Log:
    """Simulate a long drive with the errors of real radios, which do not state their noise."""
    scenario = replace(REAL_RADIOS, seed=number, robots=3 + number % 3, declare_odometry=True, **changes)
    scenario = replace(scenario, steps=round(STRAIGHT_S / scenario.period))
    return Team(scenario, late_start_s=0.0, states_sigma=False).simulate()


def _column(number: int) -> Log:
    speed = 3.0 + number % 4
    gyro = {"gyro": True, "gyro_rate": 8.0, "gyro_bias": 0.001}
    motion = {"route": "road", "speed": speed, "spacing": 5.0 + 2.0 * speed, "comm_range": 60.0}
    return _drive_straight(number, period=0.125, odometry_type="ackermann", odometry_noise=0.4, **motion, **gyro)


def _lanes(number: int) -> Log:
    gyro = {"gyro": True, "gyro_rate": 4.0} if number % 4 else {}
    return _drive_straight(number, route="lanes", area=30.0, speed=0.8, **gyro)


def _run_errands(number: int, seconds: float, **changes: object) -> Log:
    """Simulate a short shift on a small site, with the errors of real radios."""
    site = {"route": "shift", "area": 30.0, "spacing": 5.0, "speed": 1.0, "steps": round(seconds / REAL_RADIOS.period)}
    gyro = {"gyro": True, "gyro_rate": 4.0} if number // 2 % 2 else {}
    scenario = replace(REAL_RADIOS, seed=number, robots=3 + number % 3 // 2, **(site | gyro | changes))
    return Team(scenario, late_start_s=0.0, states_sigma=False).simulate()


def _measured_racks(number: int) -> Log:
    return _run_errands(number, ERRANDS_S, racks=1.0, rack_excess=0.24, rack_spread=0.4)


def _building(number: int, **changes: object) -> Log:
    """Simulate errands among measured racks. Fixes of the first robot tie the team to the site map."""
    racks = {"racks": 1.0, "rack_excess": 0.24, "rack_spread": 0.4}
    return _run_errands(number, DURATION_S, fixes=("map",), **racks, **changes)


def _wrong_map(number: int) -> Log:
    """Give a team a map that is shifted, one whose racks run the other way, or one of racks below its radios."""
    log = _building(number, declare_map=True)
    right = log.configuration["site_map"]
    if number % 3 == 0:
        wrong = OccupancyMap.from_cells(right.cells(), right.resolution, (0.4, 0.4, 0.0))
    elif number % 3 == 1:
        wrong = OccupancyMap.from_cells(right.cells().T, right.resolution, right.origin)
    else:
        log = _run_errands(number, DURATION_S, fixes=("map",))
        wrong = right
    return replace(log, configuration={**log.configuration, "site_map": wrong})


def _heavy_walls(number: int) -> Log:
    """Simulate errands on the shipped floor, with one lidar or among anchors. The others must be found on the map."""
    source = {"fixes": (), "anchors": 4, "anchor_placement": "spread"} if number % 2 else {"fixes": ("map",)}
    scenario = replace(FLOOR_TEAM, seed=number, robots=3, walls="heavy", period=0.5, parked=1.0, gyro_rate=4.0)
    return simulate(replace(scenario, steps=round(HEAVY_WALLS_S / scenario.period), **source))


def _fixes(number: int) -> Log:
    return _run_errands(number, ERRANDS_S, fixes=(("docks", "map", "lost", "gnss")[number % 4],))


def _wrong_fixes(number: int) -> Log:
    """Simulate a robot in the wrong dock, or one that begins at the wrong pose in its map and is corrected."""
    if number % 2:
        return mishaps.with_shifted_fixes(_run_errands(number, DURATION_S, fixes=("docks",)), "r2", inf, number)
    return mishaps.with_shifted_fixes(_run_errands(number, ERRANDS_S, fixes=("map",)), "r1", 15.0, number)


def _mounted_fixes(number: int) -> Log:
    return mishaps.with_mounted_fixes(_run_errands(number, ERRANDS_S, fixes=("map",)), number)


def _reversed_docks(number: int) -> Log:
    return mishaps.with_reversed_fixes(_run_errands(number, DURATION_S, fixes=("docks",)))


def _among_anchors(number: int) -> Log:
    """Simulate a person among four anchors, of which one is moved, or whose top speed is stated too low."""
    scenario = replace(REAL_RADIOS, seed=number, robots=1, people=1, route="warehouse", area=14.0)
    scenario = replace(scenario, steps=round(DURATION_S / scenario.period))
    if number % 2:
        return mishaps.simulate_among_anchors(scenario, is_one_moved=True)
    log = mishaps.simulate_among_anchors(scenario, is_one_moved=False)
    return replace(log, configuration={**log.configuration, "devices": {"p1": {"maximum_speed": 0.3}}})


def _wrong_start(number: int) -> Log:
    return mishaps.with_wrong_start(_varied(number, robots=3 + number // 4 % 2, route="warehouse").simulate(), number)


def _faulty_gyro(number: int) -> Log:
    return mishaps.with_faulty_gyro(_varied(number, route="warehouse", gyro=True, gyro_rate=10.0).simulate(), number)


def _stuck_at_start(number: int) -> Log:
    """Simulate a slow robot whose wheels spin before anything has located it."""
    return _varied(number, robots=4, route="warehouse", speed=0.25, stall="r2@3:30").simulate()


def _creeping(number: int) -> Log:
    """Simulate a parked robot whose odometry reports a small speed, which seems to show its heading."""
    log = _varied(number, robots=4, route="warehouse", gyro=False, stall=f"r2@0.1:{DURATION_S:g}").simulate()
    creeps = _with_odometry(lambda m: replace(m, v=0.025, omega=0.0) if m.robot == "r2" else m)
    return replace(log, measurements=tuple(creeps(m, 0.0) for m in log.measurements))


def _offset_antenna(number: int) -> Log:
    """Simulate a robot that starts late, and whose antenna off the origin seems to show its heading meanwhile."""
    team = replace(_varied(number, robots=4, route="warehouse"), late_start_s=55.0)
    return mishaps.with_antennas_ahead(team.simulate(), 0.2 + 0.1 * (number % 3))


def _one_beacon(number: int) -> Log:
    """Simulate robots that measure only one beacon. They may be anywhere around it, and a straight pass has a flip."""
    route = ("warehouse", "mowing")[number % 2]
    return mishaps.without_ranges_between_robots(_varied(number, robots=2, route=route, beacons=1).simulate())


def _long_break(number: int) -> Log:
    """Simulate a long stop among racks, during which each link repeats one error."""
    racks = {"racks": 1.0, "rack_excess": 0.24, "rack_spread": 0.4}
    return _run_errands(number, ERRANDS_S + BREAK_S, area=20.0, break_time=BREAK_S, **racks)


def _far_errands(number: int) -> Log:
    """Simulate robots without gyros that stay out of each other's reach until their odometry has drifted far."""
    site = {"area": 100.0, "comm_range": 20.0, "speed": 1.5, "odometry_noise": 2.5}
    return _run_errands(number, 2 * ERRANDS_S, gyro=False, gyro_rate=Scenario.gyro_rate, **site)


def _moved_while_off(number: int) -> Log:
    last = 3 + number % 3 // 2
    return _staying(number, ERRANDS_S, teleport=f"r{last}@{ERRANDS_S / 2:g}:{2 + number % 4}")


def _staying(number: int, seconds: float = 1.5 * ERRANDS_S, **changes: object) -> Log:
    log = _run_errands(number, seconds, area=20.0, break_time=40.0, switched_off=1 + number % 3, **changes)
    return replace(log, configuration={**log.configuration, "motion": {"stays_when_off": True}})


def _first_turn(number: int) -> Log:
    """Simulate a large team without gyros, in which one robot skids although nothing declares it."""
    scenario = replace(REAL_RADIOS, seed=number, robots=9 + number % 4, route="warehouse", area=32.0, spacing=8.0)
    log = simulate(replace(scenario, period=0.5, steps=80, parked=1.0, speed=0.8))
    skids = _with_odometry(lambda m: replace(m, omega=m.omega / SKIDDING_TURN_SCALE) if m.robot == "r2" else m)
    return replace(log, measurements=tuple(skids(m, 0.0) for m in log.measurements))


FAMILIES: Mapping[str, Callable[[int], Log]] = {
    "random": lambda number: draw_team(number).simulate(),
    "convoy": _convoy,
    "skid": _skid_steering,
    "nlos": _nlos,
    "rssi": _rssi,
    "sensors": _other_sensors,
    "uncalibrated": _uncalibrated,
    "tags": lambda number: tag_population.draw_case(number).simulate(),
    "faulty": _faulty,
    "kidnapped": _kidnapped,
    "stalled": _stalled,
    "large": _large,
    "shift": _shift,
    "clutter": _cluttered,
    "column": _column,
    "lanes": _lanes,
    "racks": _measured_racks,
    "right_map": lambda number: _building(number, declare_map=True),
    "wrong_map": _wrong_map,
    "no_map": _building,
    "heavy_walls": _heavy_walls,
    "fixes": _fixes,
    "stays": _staying,
    "restored": lambda number: _run_errands(number, ERRANDS_S),
    "first_turn": _first_turn,
    "wrong_start": _wrong_start,
    "wrong_fixes": _wrong_fixes,
    "mounted_fixes": _mounted_fixes,
    "reversed_fixes": _reversed_docks,
    "anchors": _among_anchors,
    "moved": _moved_while_off,
    "gyro": _faulty_gyro,
    "stuck": _stuck_at_start,
    "creeping": _creeping,
    "offset_antenna": _offset_antenna,
    "beacon": _one_beacon,
    "parked": _long_break,
    "obstructed": _obstructed,
    "parting": _far_errands,
    "levels": _take_off_levels,
}


def _alternating(family: str, first: int, count: int) -> list[GateTeam]:
    return [GateTeam(family, number, ("unknown", "known")[number % 2]) for number in range(first, first + count)]


def _series(family: str, first: int, count: int, initial: str) -> list[GateTeam]:
    return [GateTeam(family, number, initial) for number in range(first, first + count)]


TEAMS = (
    *_alternating("large", 0, 4),  # The slowest teams come first, so that all processes finish together.
    *_alternating("shift", 1800, 9),
    *_series("clutter", 2000, 16, "known"),
    *_series("column", 2100, 4, "unknown"),
    *_series("column", 2104, 12, TRACKER),
    *_series("lanes", 2200, 12, TRACKER),
    *_alternating("racks", 2300, 12),
    *_alternating("right_map", 4100, 12),
    *_alternating("wrong_map", 4100, 12),
    *_alternating("no_map", 4100, 12),
    *_series("heavy_walls", 4400, 8, "unknown"),
    *_series("fixes", 2400, 12, "unknown"),
    *_alternating("stays", 2500, 8),
    *_alternating("restored", 2600, 8),
    *_series("first_turn", 2700, 8, "known"),
    *_series("parting", 3500, 8, "known"),
    *_alternating("levels", 4500, 12),
    *_series("parked", 2800, 8, TRACKER),
    *_series("moved", 2900, 8, "known"),
    *_series("wrong_fixes", 3000, 8, "unknown"),
    *_series("mounted_fixes", 3700, 8, "unknown"),
    *_series("reversed_fixes", 3900, 8, "unknown"),
    *_series("anchors", 4000, 8, "unknown"),
    *_series("wrong_start", 3100, 8, "known"),
    *_alternating("gyro", 3200, 8),
    *_series("obstructed", 3600, 8, "unknown"),
    *_series("stuck", 3300, 8, "unknown"),
    *_series("creeping", 3800, 8, "unknown"),
    *_series("offset_antenna", 4300, 12, "unknown"),
    *_series("beacon", 3400, 8, "unknown"),
    *_alternating("random", 7, 8),
    # These teams drive parallel lanes, which say little about the turn scale, or have misled a release.
    *(GateTeam("random", number, "known") for number in (26, 40, 42, 47, 58, 65, 74)),
    *(GateTeam("random", number, "unknown") for number in (49, 97)),
    *_alternating("convoy", 1000, 12),
    *_alternating("skid", 1100, 12),
    *_alternating("nlos", 1200, 12),
    *_alternating("rssi", 1300, 12),
    *_alternating("sensors", 1400, 14),
    *_alternating("uncalibrated", 1500, 14),
    *_series("tags", 0, 20, "known"),
    *_alternating("faulty", 1600, 16),
    *_alternating("kidnapped", 200, 16),
    *_alternating("stalled", 1704, 12),
)


def draw_round(round_number: int) -> list[GateTeam]:
    """Return teams of the same families with other seeds. Round 0 consists of the ``TEAMS``."""
    return [team._replace(number=team.number + round_number * ROUND_SPAN) for team in TEAMS]
