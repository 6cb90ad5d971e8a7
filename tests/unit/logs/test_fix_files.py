"""Log folders, MCAP files, recordings and bags hold fixes."""

from dataclasses import replace
from math import nan, pi
from pathlib import Path

import numpy as np
import pytest

from dgorl import Configuration, Fix, Localizer, Log, Scenario, record, simulate
from dgorl.errors import LogError
from dgorl.logs import formats
from dgorl.logs.bags.map_file import read_map
from dgorl.logs.bags.mapping import map_text
from dgorl.logs.bags.options import BagOptions
from dgorl.logs.convert.targets import target_of, write
from dgorl.logs.log import in_order
from dgorl.logs.writer import write_folder
from dgorl.sensing.corrections import Corrector
from tests.support.bags import team

SCENARIO = Scenario(robots=2, steps=40, area=10, sensors=("range",))
FORMS = [
    Fix("r1", 1.0, 2.0, 3.0),
    Fix("r1", 2.0, 2.5, 3.0, 7.5, 0.2, 0.1),
    Fix("r2", 3.0, 2.0, 3.0, covariance=(1.0, 0.1, 2.0), antenna=(0.3, 0.1)),
    Fix("r2", 4.0, 2.5, 3.0, 0.0, covariance=(1.0, 0.1, 0.0, 2.0, 0.01, 0.1)),
]
AMCL = "geometry_msgs/msg/PoseWithCovarianceStamped"
COVARIANCE = {"pose.covariance": np.diag([0.04, 0.09, 0, 0, 0, 0.01]).ravel()}


def fixes_in(log: Log) -> list[Fix]:
    return [m for m in log.measurements if isinstance(m, Fix)]


def read_table(folder: Path, text: str, name: str = "fixes.csv", **settings: object) -> Log:
    write_folder(replace(simulate(SCENARIO), configuration=settings), folder)
    (folder / name).write_text(text)
    return formats.read(folder)


def topic_map(fix: str) -> str:
    return f"robots: {{ugv1: {{odometry: /ugv1/odom, fix: {fix}}}}}"


@pytest.mark.parametrize("name", ["folder", "file.mcap"])
def test_every_form_survives_a_conversion(tmp_path: Path, name: str) -> None:
    log = simulate(SCENARIO)
    log = replace(log, measurements=in_order([*log.measurements, *FORMS]))
    write(log, tmp_path / name, target_of(tmp_path / name))
    assert fixes_in(formats.read(tmp_path / name)) == FORMS


def test_a_recording_holds_fixes_in_the_new_version(tmp_path: Path) -> None:
    localizer = Localizer("r1")
    with record(localizer, tmp_path / "log"):
        for m in (*simulate(SCENARIO).measurements, *FORMS):
            localizer.add(m)
    assert fixes_in(formats.read(tmp_path / "log")) == FORMS
    assert "version: 6" in (tmp_path / "log/team.yaml").read_text()


def test_simulated_fixes_change_no_other_measurement() -> None:
    log = simulate(replace(SCENARIO, fixes=("docks", "lost", "gnss")))
    assert {fix.sigma for fix in fixes_in(log)} == {0.05, 0.08, 1.5}
    assert tuple(m for m in log.measurements if not isinstance(m, Fix)) == simulate(SCENARIO).measurements


def test_a_correction_shifts_the_time_of_fixes() -> None:
    corrector = Corrector(Configuration(corrections=[{"sensors": ["fix"], "robot": "r2", "time_offset": 0.5}]))
    assert [fix.stamp for fix in corrector.apply_all(FORMS)] == [1, 2, 3.5, 4.5]


def test_rows_without_a_measurement_are_counted(tmp_path: Path) -> None:
    text = "t,robot,lat,lon,sigma,heading\n1,r1,48.001,11,,90\n2,r1,0,0,1,0\n3,r1,nan,nan,1,0\n4,r1,48,11,0,0\n"
    log = read_table(tmp_path, text, origin=[48, 11])
    (fix,) = fixes_in(log)
    assert (fix.x, fix.y, fix.theta, fix.sigma) == pytest.approx((0, 111.19, None, 2.5), abs=0.01)
    assert sum(count for reason, count in log.skipped.items() if "fix" in reason) == 3


@pytest.mark.parametrize(
    ("text", "remedy"),
    [("t,robot,x,y,lat,lon\n1,r1,,,48,11\n", "origin"), ("t,robot,x,y,yaw\n1,r1,1,1,90\n", "theta_deg")],
)
def test_an_unclear_row_is_refused_with_a_remedy(tmp_path: Path, text: str, remedy: str) -> None:
    with pytest.raises(LogError, match=rf"fixes.csv:2.*{remedy}"):
        read_table(tmp_path, text)


def test_degrees_in_place_of_meters_are_left_out(tmp_path: Path) -> None:
    log = read_table(tmp_path, "t,robot,x,y\n" + "".join(f"{t},r1,{48 + 5e-6 * t},11\n" for t in range(20)))
    assert not fixes_in(log)
    assert "degrees" in log.faults[0].what


@pytest.mark.parametrize("name", ["gps.csv", "groundtruth_fixes.csv"])
def test_no_other_table_becomes_fixes(tmp_path: Path, name: str) -> None:
    assert not fixes_in(read_table(tmp_path, "t,robot,x,y,theta\n1,r1,1,1,0\n", name))


@pytest.mark.parametrize("kind", [AMCL, "nav_msgs/msg/Odometry", "geometry_msgs/msg/PoseStamped"])
def test_a_named_pose_topic_gives_fixes(tmp_path: Path, kind: str) -> None:
    is_plain = kind.endswith("/PoseStamped")
    values = team.spatial((1, 2, pi / 2), names="pose") if is_plain else team.spatial((1, 2, pi / 2)) | COVARIANCE
    (fix,) = fixes_in(team.read(tmp_path, [*team.odometry(), team.record("/at", kind, 3, values)], topic_map("/at")))
    assert (fix.x, fix.y, fix.theta) == pytest.approx((1, 2, pi / 2))
    assert fix.covariance == (None if is_plain else (0.04, 0, 0, 0.09, 0, 0.01))
    assert "version: 6" in map_text(read_map(tmp_path / "map.yaml"))


def test_amcl_is_never_guessed_and_is_repeated_at_rest(tmp_path: Path) -> None:
    pose = team.record("/ugv1/amcl_pose", AMCL, 0, team.spatial((1, 2, 0)) | COVARIANCE)
    assert not fixes_in(team.read(tmp_path, [*team.odometry(), *team.ranges(), pose]))
    assert len(fixes_in(team.read(tmp_path, [*team.odometry(), pose], topic_map(pose.topic)))) == 1
    parked = team.odometry(values=lambda _: team.spatial((0, 0, 0)))
    assert len(fixes_in(team.read(tmp_path, [*parked, pose], topic_map(pose.topic)))) > 1


def test_an_old_latched_pose_does_not_pass_for_a_new_one(tmp_path: Path) -> None:
    values = team.spatial((1, 2, 0)) | COVARIANCE | {"header.stamp": team.stamp(0) - 100 * 10**9}
    pose = team.record("/amcl_pose", AMCL, 0, values)
    assert not fixes_in(team.read(tmp_path, [*team.odometry(), pose], topic_map(pose.topic)))


def test_a_zero_covariance_needs_a_sigma(tmp_path: Path) -> None:
    messages = [*team.odometry(), team.record("/at", AMCL, 3, team.spatial((1, 2, 0)))]
    assert "covariance is zero" in str(team.read(tmp_path, messages, topic_map("/at")).skipped)
    assert fixes_in(team.read(tmp_path, messages, topic_map("{topic: /at, sigma: 0.3}")))[0].sigma == 0.3


def test_gnss_needs_an_origin_and_takes_its_antenna_from_tf(tmp_path: Path) -> None:
    good = {"latitude": 48.001, "longitude": 11.0, "header.frame_id": "gps"}
    rows = [good, good | {"status.status": -1}, good | {"latitude": nan}]
    messages = [team.record("/fix", "sensor_msgs/msg/NavSatFix", k, row) for k, row in enumerate(rows)]
    messages.append(team.transform("/tf_static", 0, "base_link", "gps", team.spatial((0.4, 0, 0), names="transform")))
    with pytest.raises(LogError, match="origin"):
        team.read(tmp_path, [*team.odometry(), *messages], topic_map("/fix"))
    (tmp_path / "site.yaml").write_text("origin: [48, 11]")
    log = formats.read(tmp_path / "bag0", bag=BagOptions(map=tmp_path / "map.yaml", config=tmp_path / "site.yaml"))
    (fix,) = fixes_in(log)
    assert (fix.y, *fix.antenna) == pytest.approx((111.19, 0.4, 0), abs=0.01)
    assert log.skipped["fix without a GNSS solution on /fix"] == 2


def read_gnss_bag(folder: Path, rows: list[dict]) -> Log:
    messages = [team.record("/fix", "sensor_msgs/msg/NavSatFix", k, row) for k, row in enumerate(rows)]
    (folder / "map.yaml").write_text(topic_map("/fix"))
    (folder / "site.yaml").write_text("origin: [48, 11]")
    bag = team.write(folder / f"bag{len(rows)}", [*team.odometry(), *messages])
    return formats.read(bag, bag=BagOptions(map=folder / "map.yaml", config=folder / "site.yaml"))


@pytest.mark.parametrize(("variance", "sigma"), [(-1.0, 2.5), (nan, 2.5), (0.0, 2.5), (0.04, None)])
def test_placeholders_for_an_unknown_gnss_covariance_give_the_default(tmp_path: Path, variance, sigma) -> None:
    row = {"latitude": 48.001, "longitude": 11.0, "position_covariance": np.diag([variance] * 3).ravel()}
    assert [fix.sigma for fix in fixes_in(read_gnss_bag(tmp_path, [row]))] == [sigma]


@pytest.mark.parametrize("far", [(48.0, 0.0), (480.0, 11.0)])
def test_far_fixes_are_left_out_unless_they_are_the_majority(tmp_path: Path, far: tuple[float, float]) -> None:
    def read_as_table(points: list[tuple[float, float]]) -> Log:
        text = "t,robot,lat,lon\n" + "".join(f"{k},r1,{a},{b}\n" for k, (a, b) in enumerate(points))
        return read_table(tmp_path / str(len(points)), text, origin=[48, 11])

    def read_as_bag(points: list[tuple[float, float]]) -> Log:
        return read_gnss_bag(tmp_path, [{"latitude": a, "longitude": b} for a, b in points])

    near = 48.001, 11.0
    for read in (read_as_table, read_as_bag):
        log = read([far, near, near, near])
        assert len(fixes_in(log)) == 3
        assert [count for reason, count in log.skipped.items() if "100 km" in reason] == [1]
        with pytest.raises(LogError, match="decimal degrees"):
            read([far, near, far])


@pytest.mark.parametrize(
    ("frame", "odometry_frame", "options", "count"),
    [
        ("odom", "odom", "", 0),
        ("ugv1/odom", "odom", "", 0),
        ("camera_init", "camera_init", "", 0),
        ("odom", "odom", ", frame: odom", 1),
        ("map", "map", "", 1),
        ("hall", "odom", "", 1),
    ],
)
def test_the_odometry_frame_is_not_the_world(tmp_path: Path, frame, odometry_frame, options, count) -> None:
    pose = team.record("/at", AMCL, 3, team.spatial((1, 2, 1)) | COVARIANCE | {"header.frame_id": frame})
    messages = [*team.odometry(frames=(odometry_frame, "base_link")), pose]
    log = team.read(tmp_path, messages, topic_map(f"{{topic: /at{options}}}"))
    assert len(fixes_in(log)) == count
    assert ("odometry frame" in str(log.skipped)) == (count == 0)


@pytest.mark.parametrize(("yaw", "options", "theta"), [(0, "", None), (0, ", heading: true", 0), (1, "", 1)])
def test_an_identity_quaternion_without_a_variance_is_no_heading(tmp_path: Path, yaw, options, theta) -> None:
    messages = [*team.odometry(), team.record("/at", AMCL, 3, team.spatial((1, 2, yaw)))]
    (fix,) = fixes_in(team.read(tmp_path, messages, topic_map(f"{{topic: /at, sigma: 0.3{options}}}")))
    assert fix.theta == pytest.approx(theta)


@pytest.mark.parametrize("name", ["field.{}{}", "/topic/{}[{}]", "{}_{}", "{}.{}"])
def test_an_exported_topic_is_read_like_a_bag(tmp_path: Path, name: str) -> None:
    header = ["t,robot,header.frame_id,x,y,qz,qw", *(name.format("pose.covariance", k) for k in range(36))]
    rows = [("map", 0.04, 0.01), ("map", 9999, 9999), ("map", 0.04, 0), ("map", 0, 0), ("odom", 0.04, 0.01)]
    lines = [
        [f"{k},r1,{frame},{k},2,0,1", *map(str, np.diag([xx, xx, 0, 0, 0, tt]).ravel())]
        for k, (frame, xx, tt) in enumerate(rows)
    ]
    log = read_table(tmp_path / "pose", "".join(",".join(line) + "\n" for line in (header, *lines)))
    assert [fix.covariance for fix in fixes_in(log)] == [(0.04, 0, 0, 0.04, 0, 0.01), (9999, 0, 9999), (0.04, 0, 0.04)]
    header = ["t,robot,lat,lon,position_covariance_type", *(name.format("position_covariance", k) for k in range(9))]
    text = ",".join(header) + "\n1,r1,48,11,2,0.04,0,0,0,0.09,0,0,0,1\n2,r1,48,11,0,-1,0,0,0,0,0,0,0,0\n"
    stated, unknown = fixes_in(read_table(tmp_path / "gnss", text, origin=[48, 11]))
    assert (stated.covariance, unknown.sigma) == ((0.04, 0, 0.09), 2.5)


def test_plotjuggler_names_a_covariance_by_row_and_column(tmp_path: Path) -> None:
    names = ",".join(f"/at/pose/covariance/[{pair}]" for pair in ("0;0", "0;1", "1;1", "1;5", "5;5"))
    (fix,) = fixes_in(read_table(tmp_path, f"t,robot,x,y,yaw,{names}\n1,r1,1,2,0.5,4,1,9,0.1,0.25\n"))
    assert fix.covariance == (4, 1, 0, 9, 0.1, 0.25)


@pytest.mark.parametrize(
    ("name", "text", "settings", "reason"),
    [
        ("gps_fixes.csv", "time,lat,lon\n1,48,11\n", {}, "origin"),
        ("fixes.csv", "t,robot,lat,lon\n1,r1,48,11\n", {}, "origin"),
        ("gps_fixes.csv", "time,lat,lon\n1,48,11\n", {"origin": [48, 11]}, "names no robot"),
        ("gps_fixes.csv", "time,lat,lon\n1,48°N,11°E\n2,48°N,11°E\n", {}, "number"),
    ],
)
def test_a_gnss_file_that_cannot_be_used_does_not_stop_a_log(tmp_path: Path, name, text, settings, reason) -> None:
    log = read_table(tmp_path, text, name, **settings)
    assert reason in log.unread[name]
    assert not fixes_in(log)


def test_fixes_can_replace_the_measurements_between_robots(tmp_path: Path) -> None:
    read_table(tmp_path, "t,robot,x,y\n1,r1,1,2\n1,r2,3,4\n")
    (tmp_path / "ranges.csv").unlink()
    assert len(fixes_in(formats.read(tmp_path))) == 2


def test_a_log_with_nothing_but_gnss_asks_for_the_origin(tmp_path: Path) -> None:
    read_table(tmp_path, "t,robot,lat,lon\n1,r1,48,11\n")
    (tmp_path / "ranges.csv").unlink()
    with pytest.raises(LogError, match=r"fixes\.csv: latitude and longitude need .*`origin") as caught:
        formats.read(tmp_path)
    assert "add one of" not in str(caught.value)


def test_a_column_of_nlos_flags_gets_the_name_that_is_read(tmp_path: Path) -> None:
    log = read_table(tmp_path, "t,from,to,range,NLOS\n1,r1,r2,3,0\n", "ranges.csv")
    assert any("To use `NLOS` as `nlos_probability`, rename it" in note for note in log.notes)


@pytest.mark.parametrize(
    ("cells", "problem"), [("1,2,,1", "needs the heading"), ("1,2,0,maybe", "must be 1, 0"), ("nan,2,0,true", "NaN")]
)
def test_a_bad_operators_pose_in_a_table_is_refused(tmp_path: Path, cells: str, problem: str) -> None:
    with pytest.raises(LogError, match=f"fixes.csv:2: .*{problem}"):
        read_table(tmp_path, f"t,robot,x,y,theta,by_operator\n1,r1,{cells}\n")


@pytest.mark.parametrize(("sensors", "stamp"), [(["fix"], 2.0), (["fix", "odometry"], 1.5)])
def test_only_a_correction_of_the_robots_clock_shifts_an_operators_pose(sensors: list[str], stamp: float) -> None:
    rule = {"robot": "r1", "sensors": sensors, "time_offset": -0.5}
    pose = Fix("r1", 2.0, 1.0, 2.0, 0.0, by_operator=True)
    assert Corrector(Configuration(corrections=[rule])).apply(pose) == replace(pose, stamp=stamp)


def read_exported(folder: Path, *covariances: str) -> Log:
    """Read poses whose covariances are given as xx, xy, yy and tt."""
    header = "t,robot,x,y,yaw," + ",".join(f"pose.covariance{k}" for k in (0, 1, 7, 35))
    return read_table(folder, header + "\n" + "".join(f"{k},r1,{k},2,0.5,{c}\n" for k, c in enumerate(covariances)))


@pytest.mark.parametrize("bad", ["0.04,0.02,0.01,0.01", "0.04,0.02,0.01,0", "1,-3,1,1"])
def test_a_singular_exported_covariance_costs_only_its_row(tmp_path: Path, bad: str) -> None:
    log = read_exported(tmp_path, "1,0,1,1", bad, "1,0,1,1")
    assert [fix.x for fix in fixes_in(log)] == [0, 2]
    assert "not positive definite (fixes.csv:3)" in str(log.skipped)


@pytest.mark.parametrize(("unset", "heading_sigma"), [("0,0,0,0", None), ("-1,0,0,0", None), ("0,0,0,0.25", 0.5)])
def test_a_covariance_that_is_never_set_gives_the_default(tmp_path: Path, unset: str, heading_sigma: float) -> None:
    log = read_exported(tmp_path, unset, unset)
    assert fixes_in(log) == [Fix("r1", k, k, 2, 0.5, heading_sigma=heading_sigma) for k in range(2)]
    assert "default σ" in str(log.notes)


def test_a_nul_matters_only_in_a_column_that_is_used(tmp_path: Path) -> None:
    (fix,) = fixes_in(read_table(tmp_path / "unused", "t,robot,x,y,re\0mark\n1,r1,3,2,a\0b\n"))
    assert (fix.x, fix.y) == (3, 2)
    with pytest.raises(LogError, match=r"fixes\.csv:2: `x`"):
        read_table(tmp_path / "used", "t,robot,x,y\n1,r1,3\x001,2\n")
