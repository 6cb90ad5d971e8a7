"""Write the report as one HTML file that includes its scripts and data, so that it opens offline."""

import json
import re
import zlib
from base64 import b64encode
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any

from dgorl.errors import MissingExtraError, pip_install
from dgorl.occupancy.grid import OccupancyMap
from dgorl.tools.evaluation.records import Records
from dgorl.tools.plotting.page.contents import Losses, contents, sanitize
from dgorl.tools.plotting.page.site_map import SiteMap

ASSETS = Path(__file__).parent / "assets"
BOKEH = "bokeh.min.js", "bokeh-api.min.js"


def write_report(
    records: Records,
    summary: Mapping[str, Any],
    path: Path,
    losses: Losses = (),
    site_map: SiteMap | None = None,
    used_map: OccupancyMap | None = None,
    floor: Mapping[str, Any] | None = None,
) -> Path | None:
    """Write the report to ``path`` and return that path, or return None if the run has no updates.

    ``floor`` is the result of ``encode_floor``. Raises MissingExtraError if Bokeh is not installed.
    """
    scripts = bokeh_folder()
    if not records.egos or not len(records.stamps):
        return None
    page = inline_assets("report.html", {name: (scripts / name).read_text(encoding="utf-8") for name in BOKEH})
    shown = contents(records, summary, losses, site_map, used_map) | {"floor": sanitize(floor)}
    data = json.dumps(shown, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
    packed = b64encode(zlib.compress(data.encode(), 6)).decode()  # Base64 cannot contain a closing script tag.
    path.write_text(page.replace("{{data}}", packed), encoding="utf-8")
    return path


def write_floor_page(title: str, floor: Mapping[str, Any], path: Path) -> None:
    """Write a page that has only a section on the floor, as ``encode_setups`` returns it."""
    data = json.dumps(sanitize({"title": title, "floor": floor}), allow_nan=False)
    escaped = data.replace("<", r"\u003c")  # A user's text must not close the script tag.
    path.write_text(inline_assets("floor.html").replace("{{data}}", escaped), encoding="utf-8")


def bokeh_folder() -> Path:
    """Return the folder of Bokeh's JavaScript files. Raises MissingExtraError if Bokeh is not installed."""
    try:
        from bokeh.util.paths import static_path  # Importing all of Bokeh would take a second.
    except ImportError as error:
        raise MissingExtraError(f"the report needs Bokeh: {pip_install('bokeh')}") from error
    return Path(static_path()) / "js"


def inline_assets(page: str, scripts: Mapping[str, str] | None = None) -> str:
    """Return an HTML template with every ``{{file}}`` placeholder replaced by that script or style sheet.

    ``scripts`` supplies the text of third-party scripts by file name. All other files come from ``assets``.
    """

    def text(match: re.Match[str]) -> str:
        name = match[1]
        if scripts and name in scripts:
            return scripts[name].replace("</script", r"<\/script")
        return _asset(name)

    return re.sub(r"\{\{([\w-]+(?:\.min)?\.(?:js|css))\}\}", text, _asset(page))


@cache
def _asset(name: str) -> str:
    return (ASSETS / name).read_text(encoding="utf-8")
