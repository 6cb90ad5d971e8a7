"""Follows the runs of equal values in a sensor's samples, and judges whether a working sensor would produce them.

A stale range, a stale RSSI value and a stuck gyro all appear as such a run. Whether a run is a fault also depends on
how the robots moved meanwhile, which ``screening`` and ``stuck_gyro`` add.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from math import inf

from msgspec import Struct
from msgspec.structs import astuple


@dataclass(frozen=True)
class _Tuning:
    least_changes: int = 20
    """A sensor's resolution is judged only after its value has changed this often."""
    least_repeat_probability: float = 0.02
    """The lowest assumed probability that a value repeats by chance, even for a sensor with a fine resolution."""
    noisy_reversals: float = 0.1
    """A sensor counts as noise-free, and may repeat values, if a smaller fraction of its changes reverse direction."""
    noise_dominated_reversals: float = 0.5
    """A sensor is expected to vary even on stationary robots if this fraction of its changes reverse direction.

    Pure noise reverses direction in two of three changes.
    """


_TUNING = _Tuning()


class Variation(Struct, frozen=True):
    """How a sensor's value changes between samples. Repeated values are not counted, so they cannot distort this.

    ``resolution`` is the smallest change, and ``smallest_changes`` counts the changes of about that size.
    """

    changes: int = 0
    reversals: int = 0
    resolution: float = inf
    smallest_changes: int = 0

    @property
    def is_noisy(self) -> bool:
        """Whether the changes reverse direction more often than those of an ideal sensor."""
        return self.reversals >= _TUNING.noisy_reversals * self.changes

    @property
    def is_noise_dominated(self) -> bool:
        """Whether the value would change even if the robots were stationary."""
        return self.reversals >= _TUNING.noise_dominated_reversals * self.changes

    @property
    def repeat_probability(self) -> float:
        """An upper estimate of the chance that a working sensor reports the same value twice in a row.

        It is the fraction of the changes that were only one step of the sensor's resolution.
        """
        if self.changes < _TUNING.least_changes or not self.is_noisy:
            return 1.0
        return max(self.smallest_changes / self.changes, _TUNING.least_repeat_probability)


class Run(Struct, frozen=True):
    """Consecutive samples with one ``value``, from ``since`` to ``until`` seconds.

    ``repeats`` counts the samples after the first, except for copies with the same timestamp. ``change`` is the step
    from the previous value.
    """

    value: float | None = None
    since: float = 0.0
    until: float = 0.0
    repeats: int = 0
    change: float = 0.0

    def probability(self, variation: Variation) -> float:
        """Return an upper estimate of the chance that a working sensor repeats a value this often."""
        return variation.repeat_probability**self.repeats


def follow(
    run: Run, variation: Variation, samples: Iterable[tuple[float, float]], ended: list[Run] | None = None
) -> tuple[Run, Variation]:
    """Return the latest run and the variation after further (timestamp, value) samples in the order of time.

    Several series of one kind of sensor may share a variation. Runs that end after a repeat are appended to ``ended``.
    """
    value, since, until, repeats, change = astuple(run)
    changes, reversals, resolution, smallest_changes = astuple(variation)
    for stamp, new in samples:
        if new == value:
            repeats += stamp != until
            until = stamp
            continue
        if value is not None:
            if repeats and ended is not None:
                ended.append(Run(value, since, until, repeats, change))
            changes, reversals, change = changes + 1, reversals + ((new - value) * change < 0), new - value
            if abs(change) < 0.75 * resolution:
                resolution, smallest_changes = abs(change), 0
            smallest_changes += abs(change) < 1.5 * resolution
        value, since, until, repeats = new, stamp, stamp, 0
    return Run(value, since, until, repeats, change), Variation(changes, reversals, resolution, smallest_changes)
