"""Readers of the file formats that several converters share."""

import pickle
from io import BytesIO
from typing import Any

import numpy as np

from benchmarks.data import sources
from benchmarks.data.sources import Read
from dgorl.se2 import Array

UPF_RUNS = range(1, 6)


def read_tagged(file: BytesIO, tag: str, columns: slice = slice(None)) -> Array:
    """Return the numbers that follow ``tag`` in the lines of a CARMEN or libRSF file that begin with it."""
    lines = (line.split() for line in file.getvalue().decode().splitlines())
    return np.array([words[1:][columns] for words in lines if words[:1] == [tag]], dtype=float)


def read_columns(file: BytesIO, *names: str) -> Array:
    """Return the named columns of a CSV file."""
    header = file.readline().decode().strip().split(",")
    return np.loadtxt(file, delimiter=",", usecols=[header.index(name) for name in names], ndmin=2)


def read_labyrinth(read: Read, tag: str) -> Array:
    """Return one kind of rows of the Labyrinth Dataset."""
    return read_tagged(read(sources.LABYRINTH, "datasets/Indoor UWB/Data_Indoor_UWB.txt"), tag)


def read_upf(read: Read, run: int) -> dict[str, Any]:
    """Return the robots ``tb2`` and ``tb3`` and the ranges ``uwb`` of one of UPF's experiments."""
    path = f"test_cases/RPE_2_agents_LOS/Experiments/Measurements/exp{run}_los_sampled.pkl"
    content = _ArrayUnpickler(read(sources.UPF, path)).load()
    return content if isinstance(content, dict) else vars(content)


class _Attributes:
    """Stands in for a pickled object, and keeps only its attributes."""

    def __init__(self, *_: object) -> None:
        pass


class _ArrayUnpickler(pickle.Unpickler):
    """Restores only NumPy's arrays, so that a downloaded pickle cannot call any other code."""

    def find_class(self, module: str, name: str) -> Any:
        match module, name:
            case "numpy", "ndarray" | "dtype":
                return getattr(np, name)
            case "numpy.core.multiarray" | "numpy._core.multiarray", "_reconstruct" | "scalar":
                return super().find_class("numpy._core.multiarray", name)
        return _Attributes
