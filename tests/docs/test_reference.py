"""The reference pages agree with the code, and the site includes the generated ones."""

import re
import runpy
import shutil
from dataclasses import fields, is_dataclass
from math import inf
from pathlib import Path
from pkgutil import iter_modules, resolve_name
from types import SimpleNamespace

import pytest
from benchmarks.tables import read_table

import dgorl
from dgorl.cli.main import COMMANDS, EXIT_CODES, main
from dgorl.configuration import Correction
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.sensors.models import PARAMETERS
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.geometry.polar import Polar
from dgorl.live.ros2.live_map import read_live_map
from dgorl.live.team_file import TeamFile
from dgorl.sensing.kinds import BY_NAME
from dgorl.simulation import floors
from dgorl.tools.evaluation import output
from tests.docs.pages import GUIDE, ROOT, read_blocks

REFERENCE = runpy.run_path(str(ROOT / "docs/tools/reference.py"))
OTHER_PAGES = ("index", "tracker", "live-protocol")
"""The pages of the method that describe no package of the estimator."""


def test_every_command_is_listed_with_its_options() -> None:
    _, *sections = REFERENCE["commands_page"]().split("\n## dgorl ")
    assert [section.split()[0] for section in sections] == list(COMMANDS)
    assert all("\n| `" in section for section in sections)


def test_help_lists_the_exit_codes(capsys: pytest.CaptureFixture[str]) -> None:
    main(["--help"])
    listed = re.findall(r"^  (\d+) +(.+)", capsys.readouterr().out, re.MULTILINE)
    assert {int(code): meaning for code, meaning in listed} == EXIT_CODES


def test_every_setting_is_listed_with_a_description() -> None:
    defaults, expected = dgorl.Configuration(), set()
    for field in fields(defaults):
        value = getattr(defaults, field.name)
        expected |= {f"{field.name}.{each.name}" for each in fields(value)} if is_dataclass(value) else {field.name}
    assert set(re.findall(r"^\| `([\w.]+)` \| `.+?` \| \w", REFERENCE["settings_section"](), re.MULTILINE)) == expected


def test_table_of_corrections_is_current() -> None:
    table = "\n".join(REFERENCE["setting_rows"](Correction()))
    assert table in (ROOT / "docs/reference/configuration.md").read_text("utf-8"), f"the table should be:\n{table}"


def test_python_reference_lists_exactly_the_public_names() -> None:
    paths = re.findall(r"^::: (\S+)", REFERENCE["api_page"](), re.MULTILINE)
    listed = {path.rpartition(".")[2]: resolve_name(path) for path in paths}
    assert listed == {name: getattr(dgorl, name) for name in (*dgorl.__all__, "open")}


def test_hooks_add_the_references_without_writing_files() -> None:
    pytest.importorskip("latex2mathml")
    files = pytest.importorskip("mkdocs.structure.files").Files([])
    hooks = runpy.run_path(str(ROOT / "docs/tools/hooks.py"))
    config = SimpleNamespace(site_dir="site", use_directory_urls=False, plugins=SimpleNamespace(_current_plugin=None))
    hooks["on_files"](files, config)
    for uri, generate in REFERENCE["PAGES"].items():
        assert files.get_file_from_path(uri).content_string == generate()
        assert not (ROOT / "docs" / uri).exists()
    page = SimpleNamespace(file=SimpleNamespace(src_uri="reference/configuration.md"))
    assert REFERENCE["settings_section"]() in hooks["on_page_markdown"]("# Configuration\n", page)


def test_generated_tables_are_current() -> None:
    tables = runpy.run_path(str(ROOT / "docs/tools/tables.py"))
    text = "".join(page.read_text("utf-8") for page in tables["PAGES"])
    assert {match[2] for match in tables["MARKED"].finditer(text)} == tables["TABLES"].keys()
    is_current = tables["fill_tables"](text) == text
    assert is_current, "run `python docs/tools/tables.py`"


def test_every_field_of_a_peer_is_listed() -> None:
    section = (ROOT / "docs/reference/statuses.md").read_text("utf-8").split("\n## ")[1]
    first_cells = "".join(re.findall(r"^\|[^|]+", section, re.MULTILINE))
    expected = {*Polar._fields, *(field.name for field in fields(dgorl.PeerEstimate))}
    assert set(re.findall(r"`(\w+)`", first_cells)) == expected


def test_every_column_of_the_results_is_named() -> None:
    page = (ROOT / "docs/reference/outputs.md").read_text("utf-8")
    headers = (header for name, header in vars(output).items() if name.endswith("HEADER"))
    columns = {column for header in headers for column in header.split(",") if not column.startswith("var_")}
    assert columns <= set(re.findall(r"`(\w+)`", page))


def test_the_appendix_lists_the_constants_of_every_package_with_their_values() -> None:
    page = REFERENCE["PAGES"]["method/constants.md"]()
    assert "\n## integrity.silence\n" in page
    assert f"`acceptance_probability` = {SEARCH.acceptance_probability} | The probability that" in page
    assert f"`tempering` = {STATISTICS.filter.tempering} (fitted)" in page
    assert all(f"`{field.name}` = " in page for values in (SEARCH, STATISTICS.filter) for field in fields(values))


def test_each_package_of_the_estimator_has_its_chapter_with_an_equation_and_its_failures() -> None:
    packages = {each.name for each in iter_modules(dgorl.estimator.__path__) if each.ispkg}
    chapters = {
        page.stem: page.read_text("utf-8") for page in ROOT.glob("docs/method/*.md") if page.stem not in OTHER_PAGES
    }
    assert chapters.keys() == packages
    assert all("\n$$ " in text and "\n## Where it fails\n" in text for text in chapters.values())


def test_the_files_of_the_guide_describe_one_team(tmp_path) -> None:
    for name in ("office.yaml", "office.png"):
        shutil.copy(Path(floors.__file__).with_name(name), tmp_path)
    teams = []
    for block in read_blocks(GUIDE):
        if block.file:
            (tmp_path / block.file).write_text(block.body, "utf-8")
        if block.file == "team.yaml":
            teams.append(TeamFile.read(tmp_path / "team.yaml").configuration)
    first, last = teams
    assert (last.antennas["default"], last.motion) == (first.antennas["default"], first.motion)
    assert last.site_map is not None
    robots = ["r1", "r2", "r3", "r4"]
    assert list(read_live_map(tmp_path / "topics.yaml", "r2", robots, "/").robots) == robots


def test_no_guide_or_reference_sends_its_reader_to_a_source_file() -> None:
    link = re.compile(r"\]\([./]+(src|cpp)/")
    assert not [page.name for page in ROOT.glob("docs/*/*.md") if link.search(page.read_text("utf-8"))]


def test_every_calibration_parameter_is_defined() -> None:
    _, section = (ROOT / "docs/reference/outputs.md").read_text("utf-8").split("## Calibration parameters")
    rows = (line.split("|")[1] for line in section.split("\n## ")[0].splitlines() if line.startswith("| `"))
    defined = {name for row in rows for name in re.findall(r"`(\w+)`", row)}
    estimated = {name for name, model in PARAMETERS.items() if model.odds < inf}
    noises = {f"{name}_noise" for name in ("position", "heading", *BY_NAME)}
    assert defined == estimated | noises


def test_the_readme_is_short_and_has_the_measured_errors_of_world_poses() -> None:
    readme = (ROOT / "README.md").read_text("utf-8")
    results = (ROOT / "docs/results.md").read_text("utf-8")
    assert len(readme.split()) < 900
    rows = read_table(results.partition("begin generated: steering")[2].partition("end generated")[0])
    for setup, words in (("One peer with a lidar", "with one lidar"), ("Eight planned anchors", "among eight anchors")):
        assert f"{rows[setup]['Median error (m)']} m {words}" in readme
        assert re.search(rf"{re.escape(rows[setup]['Contacts per km'])}( contacts per kilometer)? {words}", readme)
