"""Simulate five robots with UWB, RSSI and gyros among warehouse racks, and localize them from unknown initial poses.

Examples:
  dgorl demo
  dgorl demo --floor hall.yaml --anchors 4
  dgorl demo --paper
  dgorl demo --log logs/lab
"""

from dataclasses import dataclass, field, replace
from pathlib import Path

from tyro.conf import OmitArgPrefixes

from dgorl.cli.anchor_file import parse_anchor_names
from dgorl.cli.commands.simulate import write_simulated
from dgorl.cli.floor import prepare_floor
from dgorl.cli.floor_options import FloorOptions
from dgorl.cli.parsing import Folder, LogPath, OutFolder, TopicMap
from dgorl.cli.progress import show_progress
from dgorl.cli.reading import read
from dgorl.cli.result_paths import DEFAULT_PARENT, check_outside_logs, default_folder
from dgorl.cli.session import Session, run_session
from dgorl.cli.terminal import print_line, terminal
from dgorl.errors import ConfigurationError
from dgorl.io.output_files import check_output
from dgorl.logs.log import Log
from dgorl.runtime.resources import gc_frozen
from dgorl.simulation.floors.files import find_floor
from dgorl.simulation.racks import place_racks
from dgorl.simulation.recording import simulate
from dgorl.simulation.saving import check_replaceable
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.result_folder import RESULTS, planned_files
from dgorl.tools.evaluation.trials import FloorRehearsal, assess_team, count_updates, run_trial

WAREHOUSE = Scenario(
    route="warehouse",
    area=20.0,
    racks=0.25,
    steps=480,
    period=0.25,
    speed=0.75,
    parked=3.0,
    sensors=("range", "rssi"),
    range_bias=0.07,
    gyro=True,
    declare_odometry=True,
)
"""The default team, which measures both ranges and RSSI."""


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl demo``."""

    log: LogPath = None
    """Localize this log instead, from known initial poses. By default, the simulated log is saved in DIR/log."""
    map: TopicMap = None
    """YAML file that maps the topics and fields of a ROS bag to measurements. (default: detected from the bag)"""
    msgs: Folder = None
    """Folder of .msg files for message types that the ROS bag does not define."""
    landmarks: bool = False
    """Also use the landmarks of an MRCLAM recording, as beacons at unknown positions."""
    out: OutFolder = None
    """Folder for the results. (default: out/demo, or out/NAME for a log called NAME)"""
    seed: int = 0
    """Random seed of the simulation."""
    no_report: bool = False
    """Skip the figures and report.html."""
    json: bool = False
    """Print the summary to stdout as one JSON object."""
    paper: bool = False
    """Simulate the paper's team instead, which has RSSI and known initial poses."""
    building: OmitArgPrefixes[FloorOptions] = field(default_factory=FloorOptions)


def main(options: Options) -> None:
    """Simulate a team unless a log is given, and then continue like ``dgorl run``."""
    if options.paper and options.log is not None:
        raise ConfigurationError("--paper and --log both select the log. Pass only one of them.")
    on_floor = options.building.to_scenario(options.seed)
    if on_floor is not None and (options.paper or options.log is not None):
        raise ConfigurationError("--floor simulates its own log. Leave out --paper and --log.")
    if options.out is not None:
        out = check_outside_logs(options.out, options.log)
    else:
        out = DEFAULT_PARENT / "demo" if options.log is None else default_folder(options.log)
    if on_floor is not None:
        _try_floor(on_floor, out, options)
        return
    if options.log is not None:
        log = read(options.log, options.map, options.msgs, options.landmarks)
    else:
        log = replace(
            simulate(replace(Scenario() if options.paper else WAREHOUSE, seed=options.seed)), path=out / "log"
        )
        check_replaceable(log.path)
    session = Session(
        log, None, {}, "known", (), out, with_report=not options.no_report, may_have_mistakes=bool(options.log)
    )
    if options.paper:
        session = replace(session, title="The paper's team, localized by RSSI")
    elif options.log is None:
        title = "Five robots find each other in a warehouse"
        racks = tuple(
            (*rack.low.tolist(), *rack.high.tolist()) for rack in place_racks(replace(WAREHOUSE, seed=options.seed))
        )
        session = replace(session, initial="unknown", title=title, obstacles=racks)
    run_session(session, as_json=options.json)
    if options.log is None:
        _save_log(log, replace(WAREHOUSE, seed=options.seed), as_json=options.json)


def _try_floor(scenario: Scenario, out: Path, options: Options) -> None:
    check_replaceable(out / "log", find_floor(str(scenario.floor)))
    errors = terminal(stderr=True)
    names = parse_anchor_names(options.building.anchor_names, scenario.anchor_count, scenario.names)
    floor = prepare_floor(scenario, errors, names)
    members = (*scenario.names, *floor.anchors)
    planned = planned_files(scenario.names, members, with_report=not options.no_report, has_map=True)
    check_output(out, RESULTS, planned=planned)
    with gc_frozen(), show_progress("driving", 2 * count_updates(scenario), errors) as advance:
        trial = run_trial(FloorRehearsal(scenario, floor, anchors_only=options.building.anchors_only), advance)
        without_radios = assess_team(FloorRehearsal(scenario, floor, have_radios=False), advance)
    assert trial.floor.driving is not None
    log = replace(trial.log, path=out / "log")
    setup = trial.floor.driving.setup
    session = Session(
        log,
        config=None,
        changes={},
        initial="unknown",
        egos=(),
        out=out,
        with_report=not options.no_report,
        title=f"Simulation of {Path(str(scenario.floor)).stem} with {setup}, and {scenario.walls} walls",
        may_have_mistakes=False,
        is_simulated=True,
        trial=replace(trial, floor=replace(trial.floor, without_radios=without_radios)),
    )
    run_session(session, as_json=options.json)
    _save_log(log, scenario, as_json=options.json)


def _save_log(log: Log, scenario: Scenario, *, as_json: bool) -> None:
    write_simulated(log, log.path, scenario)
    print_line(terminal(stderr=as_json), f"Simulated log: {log.path}")
