"""An occupancy map in Nav2's format becomes a picture at the right place in the world."""

from base64 import b64decode
from io import BytesIO
from math import pi

import numpy as np
import pytest
import yaml
from PIL import Image

from dgorl.errors import LogError
from dgorl.tools.plotting.page.site_map import MAX_PIXELS, OPACITIES, read_site_map

ROOM = np.array([[0, 0, 0, 0], [0, 254, 254, 205], [254, 254, 254, 254]], np.uint8)
STATES = [[2, 2, 2, 2], [2, 0, 0, 1], [0, 0, 0, 0]]


def write_map(folder, shades, image="site.pgm", **changes):
    Image.fromarray(shades).save(folder / image)
    usual = {"resolution": 0.5, "origin": [1.0, 2.0, 0], "negate": 0, "occupied_thresh": 0.65, "free_thresh": 0.196}
    (folder / "site.yaml").write_text(yaml.safe_dump({"image": image, **usual, **changes}, sort_keys=False))
    return folder / "site.yaml"


def states_of(site_map):
    with Image.open(BytesIO(b64decode(site_map.url.split(",")[1]))) as image:
        return np.searchsorted(OPACITIES, np.asarray(image.convert("RGBA"))[..., 3]).tolist()


@pytest.mark.parametrize(
    ("shades", "changes"),
    [
        (ROOM, {}),
        (255 - ROOM, {"negate": 1}),
        (255 - ROOM, {"negate": True, "mode": "Scale"}),
        (np.dstack([ROOM] * 3), {"image": "site.png"}),
        (ROOM.astype(np.uint16) * 257, {"image": "site.png"}),
        (np.array([0, 255, 100], np.uint8)[np.array(STATES)], {"mode": "raw"}),
    ],
)
def test_every_encoding_gives_the_same_picture(tmp_path, shades, changes):
    found = read_site_map(write_map(tmp_path, shades, **changes))
    assert states_of(found) == STATES
    assert (found.x, found.y, found.width, found.height) == (1.0, 2.0, 2.0, 1.5)


def test_an_unknown_margin_is_cut_off_without_moving_the_walls(tmp_path):
    padded = np.pad(ROOM, ((1, 2), (4, 3)), constant_values=205)
    found = read_site_map(write_map(tmp_path, padded, origin=[1.0, 2.0, pi / 2]))
    assert states_of(found) == STATES
    assert (found.x, found.y, found.angle) == pytest.approx((0.0, 4.0, pi / 2))


def test_a_thin_wall_remains_in_a_large_map(tmp_path):
    shades = np.full((6, 3 * MAX_PIXELS), 254, np.uint8)
    shades[:, 4] = 0
    found = read_site_map(write_map(tmp_path, shades))
    assert [row[:3] for row in states_of(found)] == [[0, 2, 0]] * 2
    assert found.width == 0.5 * 3 * MAX_PIXELS


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"resolution": 0}, r"site.yaml:2: .*resolution"),
        ({"origin": [1, 2]}, r"site.yaml:3: .*origin"),
        ({"origin": [1, 2, float("inf")]}, r"site.yaml:3: .*finite"),
        ({"free_thresh": 0.0, "occupied_thresh": 1.0}, "no cell of the map is free or occupied"),
    ],
)
def test_a_wrong_value_is_named(tmp_path, changes, message):
    with pytest.raises(LogError, match=message):
        read_site_map(write_map(tmp_path, ROOM, **changes))


@pytest.mark.parametrize("content", [None, b"", b"P5\n4 3\n255\n\0\0"])
def test_a_missing_or_damaged_image_is_named(tmp_path, content):
    path = write_map(tmp_path, ROOM)
    (tmp_path / "site.pgm").unlink()
    if content is not None:
        (tmp_path / "site.pgm").write_bytes(content)
    with pytest.raises(LogError, match=r"site\.pgm: the map's image cannot be read"):
        read_site_map(path)


def test_a_topic_map_or_the_image_is_not_taken_for_the_description(tmp_path):
    path = write_map(tmp_path, ROOM)
    path.write_text("robots: {r1: {odometry: /odom}}\n")
    for wrong in (path, tmp_path / "site.pgm"):
        with pytest.raises(LogError, match="give the YAML file that Nav2's map saver wrote"):
            read_site_map(wrong)
