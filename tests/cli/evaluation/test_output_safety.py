"""``calibrate``, ``paper`` and ``bench`` replace only their own files, and refuse oversized requests."""

from pathlib import Path
from typing import Any

import pytest

from dgorl.cli.commands import bench, calibrate, paper
from dgorl.errors import DgorlError, OutputError, SizeLimitError
from dgorl.research.comparison.bench import baseline


@pytest.fixture
def survey(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> calibrate.Options:
    monkeypatch.setattr(calibrate, "plot_calibration", lambda _, path: path.write_bytes(b"figure"))
    (tmp_path / "survey.csv").write_text("distance,rssi\n" + "".join(f"{d},{-40 - 2 * d}\n" for d in range(1, 15)))
    return calibrate.Options(tmp_path / "survey.csv", out=tmp_path / "lab.yaml")


@pytest.mark.parametrize("has_earlier_settings", [False, True])
def test_calibrate_keeps_an_image_of_the_user(
    survey: calibrate.Options, tmp_path: Path, has_earlier_settings: bool
) -> None:
    (tmp_path / "lab.png").write_bytes(b"photo")
    if has_earlier_settings:
        (tmp_path / "lab.yaml").write_text("# Fitted by `dgorl calibrate` to lab\n")
    with pytest.raises(OutputError, match=r"lab\.png"):
        calibrate.main(survey)
    assert (tmp_path / "lab.png").read_bytes() == b"photo"


def test_calibrate_replaces_its_earlier_output_until_the_user_edits_it(
    survey: calibrate.Options, tmp_path: Path
) -> None:
    settings = tmp_path / "lab.yaml"
    calibrate.main(survey)
    calibrate.main(survey)
    assert (tmp_path / "lab.png").read_bytes() == b"figure"
    settings.write_text(settings.read_text() + "window: 60\n")
    with pytest.raises(OutputError, match=r"lab\.yaml"):
        calibrate.main(survey)


@pytest.mark.parametrize("name", ["claims.md", "report.html", "figures/rmse.png"])
def test_paper_refuses_to_overwrite_a_file_before_it_computes(tmp_path: Path, name: str) -> None:
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).write_text("mine")
    with pytest.raises(OutputError, match=name):
        paper.main(paper.Options(tmp_path))
    assert [path.read_text() for path in tmp_path.rglob("*") if path.is_file()] == ["mine"]


def test_bench_does_not_overwrite_a_file_that_is_not_a_baseline(tmp_path: Path) -> None:
    (tmp_path / "mine.json").write_text('{"title": "thesis"}')
    with pytest.raises(DgorlError, match="not a baseline"):
        baseline.write({}, tmp_path / "mine.json")
    assert (tmp_path / "mine.json").read_text() == '{"title": "thesis"}'


@pytest.mark.parametrize("options", [{"trials": 10**9}, {"steps": 10**9}, {"workers": 10**6}])
def test_oversized_experiments_are_refused(tmp_path: Path, options: dict[str, Any]) -> None:
    with pytest.raises(SizeLimitError):
        paper.main(paper.Options(tmp_path / "out", **options))
    assert not (tmp_path / "out").exists()


def test_oversized_benchmarks_are_refused() -> None:
    with pytest.raises(SizeLimitError):
        bench.main(bench.Options(graphs=10**9))
