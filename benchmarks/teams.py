"""Simulated teams on realistic routes, with realistic odometry and radio errors."""

from dataclasses import replace

from benchmarks.options import Options
from benchmarks.scoring import SCORE_COLUMNS, median_initialization_time, run, score
from benchmarks.tables import describe_seeds, number, table
from dgorl import Scenario, simulate

SEEDS = 5
WAREHOUSE = Scenario(robots=4, area=24.0, steps=480, period=0.25, speed=0.7, route="warehouse", parked=3.0)
UWB = replace(WAREHOUSE, sensors=("range",), range_bias=0.07, nlos=0.1, nlos_burst=2.5, nlos_excess=0.9)
RACKS = replace(WAREHOUSE, sensors=("range",), range_bias=0.07, gyro=True, racks=0.4)
REAL_RADIOS = Scenario(sensors=("range",), period=0.25, parked=5.0, range_sigma=0.03, range_bias=0.05, multipath=True)
RSSI = replace(
    WAREHOUSE,
    steps=240,
    period=0.5,
    path_loss_exponent=2.6,
    shadowing_db=5.0,
    shadowing_correlation=4.0,
    reciprocity=1.0,
    rssi_offset_db=2.0,
    fading=0.15,
    declare_radio=False,
)
ROWS = (
    ("Warehouse", "UWB", "unknown", UWB),
    ("Warehouse", "UWB and gyro", "unknown", replace(UWB, gyro=True)),
    ("Warehouse, slow range error", "UWB and gyro", "unknown", replace(UWB, gyro=True, range_slow_sigma=0.12)),
    ("Warehouse with racks", "UWB and gyro", "unknown", RACKS),
    ("Warehouse with racks", "UWB and gyro", "known", RACKS),
    ("Warehouse, skid steer", "UWB", "unknown", replace(UWB, odometry_type="skid_steer")),
    ("Warehouse, skid steer", "UWB and gyro", "unknown", replace(UWB, odometry_type="skid_steer", gyro=True)),
    ("Warehouse, omnidirectional", "UWB", "unknown", replace(UWB, odometry_type="omnidirectional")),
    ("Drones, visual-inertial", "UWB", "unknown", replace(UWB, odometry_type="visual_inertial", drones=4)),
    ("Warehouse, parked for 60 s", "UWB", "unknown", replace(UWB, parked=60.0)),
    ("Convoy", "UWB", "unknown", replace(UWB, route="convoy")),
    ("Convoy", "UWB", "known", replace(UWB, route="convoy")),
    ("Convoy", "UWB and gyro", "known", replace(UWB, route="convoy", gyro=True)),
    ("Formation", "UWB", "known", replace(UWB, route="formation", robots=5)),
    ("Mowing", "UWB", "known", replace(UWB, route="mowing", robots=3, spacing=7.0)),
    ("Warehouse", "RSSI", "unknown", RSSI),
    ("Warehouse", "RSSI", "known", RSSI),
    ("Warehouse", "RSSI and gyro", "known", replace(RSSI, gyro=True)),
    ("Formation", "RSSI", "known", replace(RSSI, route="formation", robots=5)),
)


def measure(options: Options) -> str:
    """Return the table of all teams. Teams with known initial poses are compared with dead reckoning."""
    seeds, rows = options.seed_range(SEEDS), []
    for title, sensors, initial, scenario in ROWS:
        logs = [simulate(options.scenario(scenario, seed)) for seed in seeds]
        pairs = [pair for log in logs for pair in run(log, initial).between_robots()]
        baseline_logs = logs if initial == "known" else []
        baseline = [pair for log in baseline_logs for pair in run(log, initial, "dead-reckoning").between_robots()]
        extra = number(score(baseline).all_rmse_m), median_initialization_time(pairs)
        rows.append([title, sensors, initial, *score(pairs).cells(), *extra])
    header = ("Team", "Sensors", "Initial poses", *SCORE_COLUMNS, "Dead reckoning (m)", "Initialization (s)")
    return f"{table(header, rows)}\n\n{describe_seeds(seeds)}"
