"""Replace the random seeds of tests and simulations, to find tests that hold only for their own seed."""

import os
import random
import sys
import zlib

import numpy as np

VARIABLE = "DGORL_RESEED"
SEEDED_PACKAGES = ("tests.", "benchmarks.", "dgorl.simulation.")
"""The estimator's own seeds are settings, so they stay."""


def is_reseeded() -> bool:
    return _salt() != 0


def _salt() -> int:
    return int(os.environ.get(VARIABLE) or 0)


def reseed() -> None:
    """Mix the number in the environment variable ``DGORL_RESEED`` into every seed. Equal seeds remain equal."""
    if not (salt := _salt()):
        return
    default_rng, seed_random = np.random.default_rng, random.Random.seed

    def is_replaced(seed, depth):
        caller = sys._getframe(depth + 1).f_globals.get("__name__", "")
        return isinstance(seed, int | np.integer | str | list | tuple) and caller.startswith(SEEDED_PACKAGES)

    def other_generator(seed=None):
        return default_rng(np.random.SeedSequence(seed, spawn_key=[salt]) if is_replaced(seed, 1) else seed)

    def other_seed(self, a=None, version=2):
        seed_random(self, zlib.crc32(f"{salt} {a}".encode()) if is_replaced(a, 2) else a, version)

    np.random.default_rng, random.Random.seed = other_generator, other_seed
