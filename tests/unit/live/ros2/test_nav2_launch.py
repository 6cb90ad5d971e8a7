"""The launch file for Nav2 wires its nodes safely. These tests replace ROS's launch system by plain records."""

from __future__ import annotations

import runpy
import sys
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml

from dgorl.cli.commands.ros2 import Options
from dgorl.live.ros2.settings import ros_name
from tests.docs.pages import BLOCK, ROOT

PACKAGE = ROOT / "ros2" / "dgorl_ros"
DEFAULTS = """
collision_monitor: {ros__parameters: {source_timeout: 1.0, observation_sources: [scan], FootprintApproach: {type: a}}}
local_costmap: {local_costmap: {ros__parameters: {robot_radius: 0.5, width: 4}}}
"""
Nodes = dict[str, SimpleNamespace]
Launch = Callable[..., Nodes]


@pytest.fixture
def launch(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Launch:
    files = {"params/nav2_params.yaml": DEFAULTS, "site/team.yaml": "site_map: hall.yaml", "site/hall.yaml": ""}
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


def test_nav2_gets_the_map_of_the_team_file(launch: Launch) -> None:
    assert parameters_of(launch(), "/map_server")["yaml_filename"] == str(Path("site/hall.yaml").absolute())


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


def test_the_tutorials_parameters_change_only_what_they_name(launch: Launch) -> None:
    page = (ROOT / "docs/tutorials/one-robot-has-a-map.md").read_text("utf-8")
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
        ("own", "collision_monitor: {ros__parameters: {source_timeout: 0.0}}", "would not stop"),
        ("own", "collision_monitor: {ros__parameters: {permit: {enabled: false}}}", "would not stop"),
    ],
)
def test_bad_input_starts_nothing(launch: Launch, name: str, value: str, message: str) -> None:
    with pytest.raises(RuntimeError, match=message):
        launch(**{name: value})
