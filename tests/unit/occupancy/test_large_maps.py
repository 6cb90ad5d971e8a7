"""A large map is read and used without ever holding all of its cells."""

import tracemalloc

import numpy as np
import pytest

from dgorl.occupancy import grid
from dgorl.occupancy.files import MAP_FILE, read_map, write_map
from dgorl.occupancy.grid import OCCUPIED, OccupancyMap


def test_coarser_cells_keep_the_greatest_state():
    cells = np.random.default_rng(0).choice(3, (301, 7), p=(0.8, 0.1, 0.1)).astype(np.uint8)
    site_map = OccupancyMap.from_cells(cells, 0.05, (0.0, 0.0, 0.0))
    np.testing.assert_array_equal(site_map.cells(), cells)
    np.testing.assert_array_equal(site_map.cells(2), np.pad(cells, (0, 1)).reshape(151, 2, 4, 2).max(axis=(1, 3)))


def test_a_large_map_keeps_its_thinnest_wall_in_a_fraction_of_the_memory(tmp_path, monkeypatch):
    monkeypatch.setattr(grid, "FINEST_OBSTACLE_CELLS", 1_000_000)
    cells = np.zeros((8000, 500), np.uint8)
    cells[:, 101] = OCCUPIED
    written = OccupancyMap.from_cells(cells, 0.05, (0.0, 0.0, 0.0))
    write_map(written, tmp_path)
    tracemalloc.start()
    try:
        site_map = OccupancyMap.from_data(read_map(tmp_path / MAP_FILE).as_data())
        assert site_map == written
        counts = site_map.obstacles.count([(1, 9, 9, 9), (1, 9, 4.9, 9)])
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert counts == pytest.approx([1, 0])
    assert peak < cells.nbytes / 2
