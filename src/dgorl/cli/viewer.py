"""The live view of ``dgorl monitor --viewer``, shown in a window or written repeatedly to a PNG file."""

import sys
from pathlib import Path
from typing import TYPE_CHECKING

from dgorl.errors import DgorlError, MissingExtraError, pip_install
from dgorl.io.output_files import output_file
from dgorl.io.text import printable
from dgorl.live.telemetry.report import describe_lateness
from dgorl.live.telemetry.telemetry import Telemetry
from dgorl.tools.plotting.live import draw_live
from dgorl.tools.plotting.style import picture

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from dgorl.cli.watcher import Watcher

SIZE_INCHES = 7.0, 6.5
NON_INTERACTIVE_BACKENDS = ("agg", "cairo", "pdf", "pgf", "ps", "svg", "template")


def view(watcher: Watcher, robot: str | None, every: float, out: Path | None, *, once: bool, patience: float) -> None:
    """Draw a robot's estimates every ``every`` seconds, until interrupted or until the window is closed.

    If ``robot`` is None, the first robot that reports is shown. With ``once``, a single image is written after at most
    ``patience`` seconds. Raises DgorlError if there is neither a display nor an output file.
    """
    if out is None:
        _show_window(watcher, robot, every)
        return
    if once:
        watcher.meet(patience)
        _write_image(watcher, robot, out)
        return
    print(printable(f"{out} is redrawn every {every:g} s. Press Ctrl-C to stop."), file=sys.stderr)
    while True:
        for _ in watcher.listen(every):
            pass
        _write_image(watcher, robot, out)


def _write_image(watcher: Watcher, robot: str | None, out: Path) -> None:
    """Replace the image atomically, so that other programs never read half of it."""
    with output_file(out) as path, picture(path, *SIZE_INCHES) as figure:
        _draw(figure.add_subplot(), watcher, robot)


def _show_window(watcher: Watcher, robot: str | None, every: float) -> None:
    try:
        from matplotlib import pyplot
    except ImportError as error:
        raise MissingExtraError(f"the viewer needs matplotlib: {pip_install('matplotlib')}") from error
    if pyplot.get_backend().lower() in NON_INTERACTIVE_BACKENDS:
        raise DgorlError("there is no display for a window; use --out FILE.png to write the view to a file instead")
    figure, axes = pyplot.subplots(figsize=SIZE_INCHES, num=f"dgorl: {watcher.team.team}")
    while pyplot.fignum_exists(figure.number):
        for _ in watcher.listen(every):
            figure.canvas.flush_events()
        _draw(axes, watcher, robot)
        figure.canvas.draw_idle()


def _draw(axes: Axes, watcher: Watcher, robot: str | None) -> None:
    latest = {name: seen.latest for name, seen in watcher.watch.robots.items() if seen.latest is not None}
    ego = robot if robot is not None else next(iter(latest), None)
    telemetry: Telemetry | None = latest.get(ego) if ego is not None else None
    if ego is None or telemetry is None:
        axes.clear()
        axes.set_axis_off()
        axes.text(0.5, 0.5, f"No data from {ego or 'any robot'} yet", ha="center")
        return
    axes.set_axis_on()
    state = watcher.state()["robots"][ego]
    age_s = state["says"]["s_ago"]
    note = f"team {watcher.team.team}; at {telemetry.bulletin.stamp:.1f} s on {ego}'s clock, received {age_s:.1f} s ago"
    if late := describe_lateness(telemetry.lateness, is_overloaded=telemetry.report.overloaded):
        note += f"; {late}"
    team, peers = watcher.team, telemetry.report.peers
    names = list(dict.fromkeys([*team.roster.robots, *sorted(team.configuration.tags)]))
    draw_live(axes, team.frame_of(ego), peers, names, note, team.anchors_for(ego))
