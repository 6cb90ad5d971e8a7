"""Write the figures of ``dgorl run``."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from dgorl.tools.evaluation.records import Records
from dgorl.tools.plotting.errors import ErrorPage, plot_errors
from dgorl.tools.plotting.notes import notes
from dgorl.tools.plotting.sensors import plot_sensors
from dgorl.tools.plotting.trajectories import plot_trajectories


def write_figures(
    records: Records, directory: Path, beacons: Mapping[str, Sequence[float] | None] | None = None
) -> list[Path]:
    """Write trajectories.png, calibration.png and one error_EGO.png per observing robot into ``directory``.

    Figures without data are skipped. Returns the paths written. Raises MissingExtraError without matplotlib.
    """
    paths = [directory / "trajectories.png"]
    plot_trajectories(records, paths[0], beacons)
    pages = [
        ErrorPage(ego, records.of(ego), directory / f"error_{ego}.png", notes(ego, records.last[ego]))
        for ego in records.egos
    ]
    plot_errors(pages)
    paths += (page.path for page in pages)
    paths.append(directory / "calibration.png")
    plot_sensors(records.calibrations, records.stamps, paths[-1])
    return [path for path in paths if path.exists()]
