"""Elevation maps and altitudes are simulated, written and read correctly, and invalid ones are refused."""

import io
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from dgorl.errors import ConfigurationError, LogError, MeasurementError
from dgorl.logs import formats
from dgorl.logs.elevation import Altitude, Terrain
from dgorl.logs.writer import write_folder
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario

LINE = np.array([0.0, 1.0, 2.0])
FLAT = np.zeros((3, 3))
SMALL = Scenario(robots=3, steps=40, terrain=True, seed=20_000)


def test_terrain_does_not_affect_the_rest_of_the_simulation() -> None:
    """Adding terrain does not change the measurements, initial poses or ground truth of a seed."""
    without_terrain, log = simulate(replace(SMALL, terrain=False)), simulate(SMALL)
    assert (without_terrain.altitudes, without_terrain.terrain) == ((), None)
    assert (without_terrain.measurements, without_terrain.starts, without_terrain.configuration) == (
        log.measurements,
        log.starts,
        log.configuration,
    )
    assert all(np.array_equal(without_terrain.truth[robot], log.truth[robot]) for robot in without_terrain.robots)


def test_altimeters_measure_the_terrain_height_with_the_configured_noise() -> None:
    log = simulate(replace(SMALL, steps=400, altimeter_sigma=0.2))
    assert log.terrain is not None
    assert [(m.stamp, m.robot) for m in log.altitudes[:4]] == [(0.5, "r1"), (0.5, "r2"), (0.5, "r3"), (1.0, "r1")]
    positions = np.array([log.truth[m.robot][round(2 * m.stamp), 1:3] for m in log.altitudes])
    noise = np.array([m.height for m in log.altitudes]) - log.terrain.at(positions)
    assert {m.sigma for m in log.altitudes} == {0.2}
    assert np.std(noise) == pytest.approx(0.2, rel=0.06)
    assert abs(np.mean(noise)) < 0.03


@pytest.mark.slow
def test_the_landscape_is_a_smooth_random_field() -> None:
    """With the kernel exp(−d²/2ℓ²), heights have the standard deviation `relief` and slopes have relief/ℓ."""
    spreads, slopes = [], []
    for seed in range(20_000, 20_020):
        log = simulate(replace(SMALL, seed=seed, steps=1, relief=3.0, terrain_length=6.0))
        terrain = log.terrain
        assert terrain is not None
        assert (terrain.x[0], terrain.x[-1]) == (-6.0, 66.0)
        spreads.append(np.mean(terrain.height**2))
        slopes.append(np.mean(np.gradient(terrain.height, terrain.x, axis=1) ** 2))
    assert np.sqrt(np.mean(spreads)) == pytest.approx(3.0, rel=0.1)
    assert np.sqrt(np.mean(slopes)) == pytest.approx(0.5, rel=0.1)
    one, two = simulate(SMALL).terrain, simulate(SMALL).terrain
    other = simulate(replace(SMALL, seed=20_001)).terrain
    assert one is not None and two is not None and other is not None  # noqa: PT018
    assert np.array_equal(one.height, two.height)
    assert not np.array_equal(one.height, other.height)


def test_heights_are_interpolated_between_grid_lines() -> None:
    terrain = Terrain(LINE, np.array([0.0, 2.0]), np.array([[0.0, 1.0, 2.0], [4.0, 5.0, 6.0]]))
    points = np.array([[0.0, 0.0], [2.0, 2.0], [0.5, 1.0], [1.5, 0.5], [-0.1, 1.0], [1.0, 2.1]])
    np.testing.assert_allclose(terrain.at(points), [0.0, 6.0, 2.5, 2.5, np.nan, np.nan])


def test_terrain_and_altitudes_round_trip(tmp_path: Path) -> None:
    log = simulate(SMALL)
    assert log.terrain is not None
    write_folder(log, tmp_path / "a")
    write_folder(log, tmp_path / "b")
    again = formats.read(tmp_path / "a")
    assert again.altitudes == log.altitudes
    assert again.measurements == log.measurements
    assert again.terrain is not None
    for name in ("x", "y", "height"):
        assert np.array_equal(getattr(again.terrain, name), getattr(log.terrain, name))
    for name in ("terrain.npz", "altitude.csv"):
        assert (tmp_path / "a" / name).read_bytes() == (tmp_path / "b" / name).read_bytes()
    write_folder(simulate(replace(SMALL, terrain=False)), tmp_path / "a")
    assert not (tmp_path / "a/terrain.npz").exists()
    assert not (tmp_path / "a/altitude.csv").exists()


@pytest.mark.parametrize(
    ("row", "message"),
    [
        ("1.0,r1,2.0", "altitude.csv:3: expected 4 fields"),
        ("1.0,r9,2.0,0.1", "altitude.csv:3: unknown robot `r9`"),
        ("1.0,r1,high,0.1", "altitude.csv:3: `height` value `high` is not a number"),
        ("1.0,r1,2.0,0", "altitude.csv:3: sigma must be at least 1e-06"),
        ("1.0,r1,1e11,1", "altitude.csv:3: height must be finite and within"),
    ],
)
def test_bad_altitudes(tmp_path: Path, row: str, message: str) -> None:
    write_folder(simulate(replace(SMALL, steps=2)), tmp_path)
    (tmp_path / "altitude.csv").write_text(f"t,robot,height,sigma\n0.5,r1,1.0,0.1\n{row}\n")
    with pytest.raises(LogError) as caught:
        formats.read(tmp_path)
    assert message in str(caught.value)


@pytest.mark.parametrize(
    ("arrays", "message"),
    [
        (None, "not an .npz file"),
        ({"x": LINE, "y": LINE}, "holds no array `height`"),
        ({"x": LINE, "y": LINE, "height": FLAT.astype(str)}, "array `height` must hold numbers"),
        ({"x": LINE, "y": LINE, "height": FLAT[:2]}, r"height must have the shape (len(y), len(x)) = (3, 3)"),
        ({"x": LINE[::-1], "y": LINE, "height": FLAT}, "x must hold at least two increasing numbers"),
        ({"x": LINE[:1], "y": LINE, "height": FLAT[:, :1]}, "x must hold at least two increasing numbers"),
        ({"x": LINE, "y": LINE**2, "height": FLAT}, "y must be evenly spaced"),
        ({"x": LINE, "y": LINE, "height": FLAT + np.nan}, "height must be finite everywhere"),
        ({"x": np.array([LINE, LINE]), "y": LINE, "height": FLAT}, "x must hold at least two increasing numbers"),
        ({"x": LINE, "y": LINE, "height": np.array([{}])}, "array `height` must hold numbers"),
    ],
)
def test_bad_maps(tmp_path: Path, arrays: dict[str, Any] | None, message: str) -> None:
    write_folder(simulate(replace(SMALL, steps=2)), tmp_path)
    buffer = io.BytesIO(b"PK is no zip")
    if arrays is not None:
        np.savez(buffer, **arrays)
    (tmp_path / "terrain.npz").write_bytes(buffer.getvalue())
    with pytest.raises(LogError) as caught:
        formats.read(tmp_path)
    assert "terrain.npz: " in str(caught.value)
    assert message in str(caught.value)


def test_invalid_values_are_refused() -> None:
    with pytest.raises(MeasurementError, match="stamp must be finite"):
        Altitude("r1", float("nan"), 0.0, 1.0)
    for name in ("relief", "terrain_length", "altimeter_sigma"):
        with pytest.raises(ConfigurationError, match=f"{name} must be positive"):
            replace(SMALL, **{name: 0.0})  # type: ignore[arg-type]
