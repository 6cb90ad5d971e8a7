"""The setting `site_map` reads the same map from every kind of file, and stored data keeps that map."""

import pickle
import shutil
import subprocess
import sys

import pytest

import dgorl
from dgorl import Configuration, ConfigurationError, DgorlError, Localizer, Odometry, Scenario, simulate
from dgorl.configuration import merge, supplied_settings
from dgorl.live.team_file import TeamFile
from dgorl.logs.convert.mcap import write_mcap
from dgorl.logs.team_yaml import read_team
from dgorl.logs.writer import write_folder
from dgorl.occupancy.files import IMAGE_FILE, MAP_FILE, read_map, write_map
from dgorl.occupancy.grid import UNKNOWN
from tests.support.site_maps import map_of

MAP = map_of((3, 0, 4, 8), origin=(-1.0, 2.0, 0.0))
TEAM = "team: lab\ninsecure: true\nrobots: [r1, r2]\n"
READERS = {
    "configuration": ("", lambda path: Configuration.load(path).site_map),
    "team file": (TEAM, lambda path: TeamFile.read(path).configuration.site_map),
    "log folder": ("", lambda path: read_team(path).configuration["site_map"]),
}


@pytest.fixture
def maps(tmp_path):
    (tmp_path / "maps").mkdir()
    write_map(MAP, tmp_path / "maps")
    return tmp_path / "maps"


def edit(path, old, new):
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


@pytest.mark.parametrize(("head", "read"), READERS.values(), ids=READERS)
def test_a_path_starts_from_its_file_and_an_error_names_both_files(maps, head, read):
    path = maps.parent / "team.yaml"
    path.write_text(f"{head}site_map: maps/{MAP_FILE}\n")
    assert read(path) == MAP
    edit(maps / MAP_FILE, "0.05", "-1")
    with pytest.raises(DgorlError, match=rf"team.yaml.*`site_map`.*{MAP_FILE}:3:.*resolution"):
        read(path)


def test_a_configuration_outlasts_its_files(maps):
    configuration = Configuration(site_map=maps / MAP_FILE)
    shutil.rmtree(maps)
    assert merge(Configuration(), supplied_settings(configuration), "") == configuration
    assert merge(configuration, {"site_map": None}, "").site_map is None
    assert configuration.site_map.obstacles.count([(0, 5, 9, 5)]) == 1
    assert pickle.loads(pickle.dumps(configuration.site_map)) == MAP


@pytest.mark.parametrize(
    "value",
    [
        True,
        "",
        "a\0b",
        ["site.yaml"],
        {},
        *(MAP.as_data() | each for each in ({"rows": 10**9}, {"cells": "AAAA"}, {"rows": 201})),
    ],
)
def test_a_value_that_is_no_map_is_refused(value):
    with pytest.raises(ConfigurationError, match=r"`site_map`.*path of"):
        Configuration(site_map=value)


@pytest.mark.parametrize(
    ("image", "cause"),
    [
        (b"P5\n20000 20000\n255\n", "coarser resolution"),
        (b"P5\n4 4\n255\n\0", "damaged"),
        (b"P5\n0 0\n255\n", "damaged"),
    ],
)
def test_a_bad_image_is_refused(maps, image, cause):
    (maps / IMAGE_FILE).write_bytes(image)
    with pytest.raises(ConfigurationError, match=f"{IMAGE_FILE}.*{cause}"):
        Configuration(site_map=maps / MAP_FILE)


@pytest.mark.parametrize(
    ("old", "new"), [("image: ", "image: /home/robot/saved/"), ("image: ", "image: C:\\maps\\"), ("0.0]", "-nan]")]
)
def test_the_quirks_of_saved_maps_change_nothing(maps, old, new):
    edit(maps / MAP_FILE, old, new)
    assert read_map(maps / MAP_FILE) == MAP


def test_the_gray_of_the_map_saver_is_unknown_under_its_default_threshold(maps):
    edit(maps / MAP_FILE, "0.196", "0.25")
    (maps / IMAGE_FILE).write_bytes(b"P5\n# CREATOR: map_saver.cpp\n3 1\n255\n" + bytes([0, 205, 254]))
    assert read_map(maps / MAP_FILE).cells()[0, 1] == UNKNOWN


def test_conversions_keep_the_map(tmp_path):
    log = simulate(Scenario(robots=2, steps=4, sensors=("range",), route="warehouse", racks=0.5, declare_map=True))
    write_folder(log, tmp_path / "first")
    write_mcap(dgorl.open(tmp_path / "first"), tmp_path / "log.mcap")
    shutil.rmtree(tmp_path / "first")
    write_folder(dgorl.open(tmp_path / "log.mcap"), tmp_path / "second")
    assert dgorl.open(tmp_path / "second").settings().site_map == log.configuration["site_map"]
    assert "version: 6" in (tmp_path / "second" / "team.yaml").read_text()
    assert not any(MAP_FILE in note for note in dgorl.open(tmp_path / "second").notes)


def test_a_recording_keeps_the_map(tmp_path):
    localizer = Localizer("r1", Configuration(site_map=MAP))
    with dgorl.record(localizer, tmp_path / "log"):
        localizer.add(Odometry("r1", 0.0, 1.0, 0.1, 0.0))
    assert read_team(tmp_path / "log" / "team.yaml").configuration["site_map"] == MAP


@pytest.mark.long
def test_reading_a_saved_map_loads_no_image_or_plotting_package(maps):
    program = f"import sys, dgorl; dgorl.Configuration(site_map='{MAP_FILE}'); print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], cwd=maps, capture_output=True, text=True, check=True)
    assert not {"PIL", "matplotlib", "bokeh", "dgorl.tools.plotting"} & set(done.stdout.split())
