"""The launch file for Nav2 wires its nodes safely. These tests replace ROS's launch system by plain records."""

import runpy
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest
import yaml
from PIL import Image

from dgorl.cli.commands import convert
from dgorl.cli.commands.ros2 import Options
from dgorl.cli.parsing import parse
from dgorl.live.ros2.settings import ros_name
from tests.docs.pages import BLOCK, ROOT

PACKAGE = ROOT / "ros2" / "dgorl_ros"
DEFAULTS = """
collision_monitor: {ros__parameters: {source_timeout: 1.0, observation_sources: [scan], FootprintApproach: {type: a}}}
local_costmap: {local_costmap: {ros__parameters: {robot_radius: 0.5, width: 4}}}
"""
LATER_DEFAULTS = """
bt_navigator: {ros__parameters: {bt_search_directories: [$(find-pkg-share dgorl_ros)/trees]}}
global_costmap:
  global_costmap:
    ros__parameters: {filters: [keepout_filter], keepout_filter: {enabled: KEEPOUT_ZONE_ENABLED}}
"""
MAP = {"image": "hall.pgm", "resolution": 0.1, "origin": [-1.0, 2.0, 0.0]}
SAVED_SHADES = [[254, 205], [0, 254]]
RUN = subprocess.run
Nodes = dict[str, SimpleNamespace]
Launch = Callable[..., Nodes]


def write_site_map(shades: Any = SAVED_SHADES, **changes: Any) -> None:
    description = MAP | changes
    Path("site/hall.yaml").write_text(yaml.safe_dump(description))
    Image.fromarray(np.array(shades, np.uint8)).save(Path("site", Path(description["image"]).name))


def convert_here(command: list[str], **_: Any) -> SimpleNamespace:
    """Stand in for the process of ``dgorl convert``, which needs a second to start."""
    convert.main(parse(convert.Options, "convert", "", command[2:]))
    return SimpleNamespace(returncode=0)


@pytest.fixture
def launch(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Launch:
    files = {"params/nav2_params.yaml": DEFAULTS, "site/team.yaml": "site_map: hall.yaml"}
    for name, text in (files | {"topics.yaml": "robots: {}", "far.yaml": "site_map: hall.yaml"}).items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    records = SimpleNamespace(
        LaunchContext=None,
        LaunchDescription=list,
        DeclareLaunchArgument=lambda name, default_value=None, **_: (name, default_value),
        OpaqueFunction=lambda function: function,
        Node=SimpleNamespace,
        get_package_share_directory={"dgorl_ros": PACKAGE, "nav2_bringup": tmp_path}.get,
    )
    for module in ("launch", "launch.actions", "launch_ros.actions", "ament_index_python.packages"):
        monkeypatch.setitem(sys.modules, module, records)
    monkeypatch.syspath_prepend(PACKAGE)
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("ROS_DISTRO", raising=False)
    monkeypatch.setenv("DGORL_EXECUTABLE", str(Path(sys.executable).with_name("dgorl")))
    monkeypatch.setattr(subprocess, "run", convert_here)
    write_site_map()
    *declared, create = runpy.run_path(str(PACKAGE / "launch" / "nav2.launch.py"))["generate_launch_description"]()

    def run(own: str = "", **given: str) -> Nodes:
        arguments = {"robot": "r2", "team": "site/team.yaml", "topic_map": "topics.yaml"}
        if own:
            Path("own.yaml").write_text(own)
            arguments["nav2_params"] = "own.yaml"
        nodes = create(SimpleNamespace(launch_configurations=dict(declared) | arguments | given))
        return {node.executable: node for node in nodes}

    return run


def parameters_of(nodes: Nodes, name: str) -> dict[str, Any]:
    text = Path(nodes["map_server"].parameters[0]).read_text()
    assert not any(isinstance(token, yaml.AliasToken) for token in yaml.scan(text))
    return yaml.safe_load(text)[name]["ros__parameters"]


def test_the_node_is_a_localizer_with_a_permit_that_restarts_by_itself(launch: Launch) -> None:
    agent = launch()["agent"]
    (options,) = agent.parameters
    assert (options["localizer"], options["max_sigma"], agent.respawn) == (True, "0.7", True)
    assert options.keys() <= {"topic_map", *Options.__dataclass_fields__}


@pytest.mark.parametrize(
    ("shades", "changes"),
    [
        (SAVED_SHADES, {"free_thresh": 0.25}),
        (SAVED_SHADES, {"image": "another/computer/hall.png", "origin": [-1.0, 2.0, float("nan")]}),
        ([[0, 100], [255, 1]], {"negate": 1, "origin": [-1.0, 2.0, 1e-9]}),
        ([[0, 255], [100, 10]], {"mode": "raw"}),
        ([[250, 128], [30, 250]], {"mode": "scale"}),
    ],
)
def test_nav2_gets_the_map_as_dgorl_reads_it(launch: Launch, shades: Any, changes: dict[str, Any]) -> None:
    write_site_map(shades, **changes)
    served = Path(parameters_of(launch(), "/map_server")["yaml_filename"])
    description = yaml.safe_load(served.read_text())
    with Image.open(served.with_name(description.pop("image"))) as image:
        assert np.asarray(image).tolist() == SAVED_SHADES
    assert 1 - 254 / 255 < description.pop("free_thresh") < 1 - 205 / 255 < description.pop("occupied_thresh")
    assert description == {"mode": "trinary", "negate": 0, "resolution": 0.1, "origin": [-1.0, 2.0, 0.0]}


@pytest.mark.parametrize("yaw", [0.08, -0.001, 3.14])
def test_a_turned_map_is_refused(launch: Launch, yaw: float) -> None:
    write_site_map(origin=[0.0, 0.0, yaw])
    with pytest.raises(RuntimeError, match="`origin` has the yaw"):
        launch()


@pytest.mark.long
def test_the_real_command_exports_the_map_or_explains_its_fault(launch: Launch, monkeypatch: Any) -> None:
    monkeypatch.setattr(subprocess, "run", RUN)
    assert Path(parameters_of(launch(), "/map_server")["yaml_filename"]).is_file()
    Path("site/hall.pgm").unlink()
    with pytest.raises(RuntimeError, match=r"hall\.pgm.*check `image`"):
        launch()


@pytest.mark.parametrize(
    ("version", "sourced", "name"),
    [("1.1.20", "", "Humble"), ("1.2.10", "jazzy", "Iron"), ("", "humble", "Humble"), ("2.0.0", "rolling", "Rolling")],
)
def test_other_distributions_are_refused_by_name(
    launch: Launch, monkeypatch: pytest.MonkeyPatch, version: str, sourced: str, name: str
) -> None:
    Path("package.xml").write_text(f"<package><version>{version}</version></package>")
    monkeypatch.setenv("ROS_DISTRO", sourced)
    with pytest.raises(RuntimeError, match=f"{name}.*use one of Jazzy"):
        launch()


@pytest.mark.parametrize("version", ["1.4.2", "1.5.1"])
def test_no_placeholder_of_a_later_distribution_reaches_a_node(launch: Launch, version: str) -> None:
    Path("package.xml").write_text(f"<package><version>{version}</version></package>")
    Path("params/nav2_params.yaml").write_text(DEFAULTS + LATER_DEFAULTS)
    nodes = launch()
    assert not [name for name in parameters_of(nodes, "/global_costmap/global_costmap") if "filter" in name]
    assert parameters_of(nodes, "/bt_navigator")["bt_search_directories"] == [f"{PACKAGE}/trees"]


@pytest.mark.parametrize(("given", "expected"), [("", None), ("true", True), ("False", False)])
def test_all_nodes_agree_on_the_type_of_commands(launch: Launch, given: str, expected: bool | None) -> None:
    nodes = launch(stamped_cmd_vel=given)
    for name in ("/controller_server", "/collision_monitor"):
        assert parameters_of(nodes, name).get("enable_stamped_cmd_vel") is expected


@pytest.mark.parametrize(
    "section",
    [
        "/{}/local_costmap/local_costmap: {{ros__parameters: {{robot_radius: {}}}}}\n",
        "{}: {{local_costmap: {{local_costmap: {{ros__parameters: {{robot_radius: {}}}}}}}}}\n",
        "{}/local_costmap: {{ros__parameters: {{robot_radius: {}}}}}\n",
        "/{}/**: {{ros__parameters: {{robot_radius: {}}}}}\n",
        "/**/{}/*/local_costmap: {{ros__parameters: {{robot_radius: {}}}}}\n",
    ],
)
@pytest.mark.parametrize(("own", "other"), [("r2", "r3"), ("a/r2", "b/r2"), ("r2", "r2/trailer"), ("r2", "r22")])
def test_another_robots_parameters_do_not_apply(launch: Launch, section: str, own: str, other: str) -> None:
    common = "/**: {ros__parameters: {robot_radius: 0.2, width: 6}}"
    nodes = launch(section.format(own, 0.45) + section.format(other, 0.1) + common, namespace=own)
    costmap = parameters_of(nodes, f"/{own}/local_costmap/local_costmap")
    assert (costmap["robot_radius"], costmap["width"]) == (0.45, 6)


@pytest.mark.parametrize(
    ("changes", "seconds"),
    [
        ("source_timeout: 5.0", 1.0),
        ("source_timeout: 0.0", 1.0),
        ("source_timeout: 0.5", 0.5),
        ("permit: {source_timeout: 2}", 2.0),
    ],
)
def test_no_timeout_of_other_sources_prolongs_the_permit(launch: Launch, changes: str, seconds: float) -> None:
    monitor = parameters_of(launch(f"/**: {{ros__parameters: {{{changes}}}}}"), "/collision_monitor")
    assert repr(monitor["permit.source_timeout"]) == repr(seconds)


def test_only_the_collision_monitor_commands_the_base(launch: Launch) -> None:
    nodes = launch()
    servers = nodes["lifecycle_manager"].parameters[-1]["node_names"]
    assert {*servers, "agent", "lifecycle_manager"} == nodes.keys()
    assert [name for name in servers if "cmd_vel" not in dict(nodes[name].remappings)] == ["collision_monitor"]


@pytest.mark.parametrize(("namespace", "prefix"), [("", ""), ("/", ""), ("a", "/a"), ("/a/b/", "/a/b")])
def test_the_topics_follow_the_namespace_and_the_name(launch: Launch, namespace: str, prefix: str) -> None:
    nodes = launch(robot="2-b", namespace=namespace)
    topics = f"{prefix}/dgorl/{ros_name('2-b')}"
    monitor = parameters_of(nodes, f"{prefix}/collision_monitor")
    assert (monitor["observation_sources"], monitor["permit.topic"]) == (["permit"], f"{topics}/drive_permit")
    assert monitor["FootprintApproach.type"] == "a"
    for name in ("local_costmap", "global_costmap"):
        assert parameters_of(nodes, f"{prefix}/{name}/{name}")["peer_layer.peers.topic"] == f"{topics}/obstacles"
        assert parameters_of(nodes, f"{prefix}/{name}/{name}")["footprint_padding"] == 0.1


def test_the_tutorials_parameters_change_only_what_they_name(launch: Launch) -> None:
    page = (ROOT / "docs/guide/nav2.md").read_text("utf-8")
    (own,) = (block["body"] for block in BLOCK.finditer(page) if "robot_radius" in block["body"])
    costmap = parameters_of(launch(own, namespace="a"), "/a/local_costmap/local_costmap")
    assert (costmap["robot_radius"], costmap["width"]) == (0.17, 4)
    assert costmap["plugins"] == ["static_layer", "peer_layer", "inflation_layer"]


@pytest.mark.parametrize("node", ["collision_monitor", "/r2/collision_monitor", "/**"])
def test_other_sources_do_not_displace_the_permit(launch: Launch, node: str) -> None:
    nodes = launch(f"{node}: {{ros__parameters: {{observation_sources: [sonar]}}}}")
    assert parameters_of(nodes, "/collision_monitor")["observation_sources"] == ["permit", "sonar"]


@pytest.mark.parametrize(
    ("name", "value", "message"),
    [
        ("topic_map", "missing.yaml", "names no file"),
        ("team", "topics.yaml", "add `site_map"),
        ("team", "far.yaml", "copy the map"),
        ("max_sigma", "nan", "positive number"),
        ("max_sigma", "", "positive number"),
        ("own", "a: [", "cannot be read"),
        ("own", "[a]", "must be a YAML file"),
        ("own", "local_costmap: {robot_radius: 0.2}", "is misplaced"),
        ("own", "planer: {ros__parameters: {a: 1}}", "no node `planer`"),
        ("own", "map_server: {ros__parameters: {yaml_filename: a}}", "comes from `site_map`"),
        ("own", "collision_monitor: {ros__parameters: {observation_sources: a}}", "must be a list"),
        ("own", "collision_monitor: {ros__parameters: {permit.source_timeout: 0.0}}", "would not stop"),
        ("own", "/r3/collision_monitor: {ros__parameters: {a: 1}}", "/r3/collision_monitor.*other namespaces"),
        ("stamped_cmd_vel", "yes", "true or false"),
        ("own", "collision_monitor: {ros__parameters: {permit: {enabled: false}}}", "would not stop"),
    ],
)
def test_bad_input_starts_nothing(launch: Launch, name: str, value: str, message: str) -> None:
    with pytest.raises(RuntimeError, match=message):
        launch(**{name: value})


@pytest.mark.parametrize(
    ("own", "given", "radius"),
    [
        ("", {}, 0.5),
        ("local_costmap: {ros__parameters: {robot_radius: 0.17}}", {}, 0.17),
        ("local_costmap: {ros__parameters: {footprint: '[[0.3, 0.4], [0.3, -0.1], [-0.6, 0]]'}}", {}, 0.6),
        ("", {"robot_radius": "0.3"}, 0.3),
    ],
)
def test_the_node_slows_the_robot_that_nav2_knows(launch: Launch, own: str, given: dict, radius: float) -> None:
    (options,) = launch(own, **given)["agent"].parameters
    assert (float(options["robot_radius"]), options["small_margin"]) == (radius, "slow")
    assert float(options["harmless_speed"]) == Options.harmless_speed


@pytest.mark.parametrize("name", ["desired_linear_vel", "max_linear_vel", "vx_max", "max_vel_x"])
def test_the_speed_limit_never_speeds_a_controller_up(launch: Launch, name: str) -> None:
    agent = launch(f"controller_server: {{ros__parameters: {{Careful: {{{name}: 0.1}}}}}}")["agent"]
    assert agent.parameters[0]["harmless_speed"] == "0.1"


def test_other_speed_limits_reach_the_controller_through_the_node(launch: Launch) -> None:
    nodes = launch("controller_server: {ros__parameters: {speed_limit_topic: cap}}")
    assert nodes["agent"].remappings == [("speed_limit", "cap")]
    heard = parameters_of(nodes, "/controller_server")["speed_limit_topic"]
    assert heard == nodes["agent"].parameters[0]["speed_limit_topic"] == "dgorl/r2/speed_limit"


def test_a_margin_that_cannot_be_computed_is_refused(launch: Launch) -> None:
    with pytest.raises(RuntimeError, match="no valid size"):
        launch("local_costmap: {ros__parameters: {footprint: '[1, 2'}}")
    with pytest.raises(RuntimeError, match="harmless_speed must be a positive number"):
        launch(harmless_speed="0")
