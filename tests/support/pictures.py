"""Look at the pixels of saved figures."""

from pathlib import Path

import numpy as np
from matplotlib.colors import to_rgb
from matplotlib.image import imread


def pixels(path: Path) -> np.ndarray:
    """Return the RGB values (height, width, 3) of a PNG file, from 0 to 1."""
    image = np.asarray(imread(path), dtype=float)[..., :3]
    assert min(image.shape[:2]) > 300
    return image


def shows_color(path: Path, color: str, opacity: float = 1.0) -> bool:
    """Return whether a figure has more of a color on its white background than a legend alone would hold."""
    blended = 1.0 - opacity * (1.0 - np.array(to_rgb(color)))
    return bool((np.abs(pixels(path) - blended).max(axis=2) < 0.02).sum() > 200)
