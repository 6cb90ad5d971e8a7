"""The tuning values of online calibration."""

from dataclasses import dataclass


@dataclass(frozen=True)
class CalibrationTuning:
    """Values that are the same for every team. Settings that users choose are in ``Configuration``."""

    min_members_for_odometry: int = 3
    """The minimum number of trajectory segments, plus the world frame if known, that can calibrate odometry."""

    noise_confidence_sigmas: float = 1.64
    """The search raises a noise level only if the scatter exceeds it by this many standard deviations."""
    min_scatter_differences: int = 20
    """An estimate of the noise needs at least this many measurements."""
    scatter_clip_rms: float = 2.2
    """Differences between successive residuals are outliers above this multiple of their own RMS."""
    clipped_variance_share: float = 0.72
    """The share of their variance that Gaussian errors keep when they are clipped at ``scatter_clip_rms``."""

    typical_fading_db: float = 3.0
    """The standard deviation of fast fading that is typical of WiFi and BLE indoors."""
    typical_shadowing_db: float = 5.0
    """The standard deviation of shadowing that is typical of WiFi and BLE indoors."""

    pair_offset_db: float = 2.0
    """Standard deviation of the offset of one pair of radios, in dB."""

    path_loss_block_s: float = 10.0
    """To initialize the path-loss model, a robot is given one position for each time block of this length."""
    path_loss_lookback_s: float = 120.0
    """The path-loss model is initialized from RSSI that is at most this old."""
    max_path_loss_blocks: int = 40
    """The path-loss model is initialized from at most this many time blocks, which bounds the cost for large teams."""
    correlated_path_loss_blocks: float = 2.0
    """This many time blocks of RSSI count as one, because device offsets and shadowing persist between them."""
    min_path_loss_beacons: int = 4
    """The path-loss model is initialized from at least this many beacons, as it and a position have four unknowns."""
    beacon_area_margin: float = 0.1
    """Robots are assumed to start among the beacons, or outside them by at most this share of their extent."""
    position_grid_cells: int = 21
    """The number of grid cells along each axis of the area in which a robot's position is searched."""


CALIBRATION = CalibrationTuning()
