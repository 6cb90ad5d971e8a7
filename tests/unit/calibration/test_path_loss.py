"""Path-loss fits to survey tables, outlier radios and invalid tables."""

from pathlib import Path

import numpy as np
import pytest
from scipy.stats import chi2, linregress, t

from dgorl.errors import LogError
from dgorl.tools.calibration.path_loss import fit_table, least_squares
from dgorl.tools.calibration.radios import find_outlier_radios
from dgorl.tools.calibration.sources import calibrate
from dgorl.tools.calibration.table import Table, read_table
from tests.support.recordings import recording


def survey(seed: int, radios: int = 5, sets: int = 3, rows: int = 40) -> Table:
    """Return a survey in which the radios and the sets each differ by a few dB."""
    rng = np.random.default_rng(seed)
    site, radio = (index.ravel() for index in np.indices((sets, radios, rows))[:2])
    distance = np.exp(rng.uniform(0, np.log(20), len(site)))
    levels = rng.uniform(-8, 0, sets)[site] + rng.normal(0, 2, radios)[radio]
    rssi = -40.0 + levels - 25.0 * np.log10(distance) + rng.normal(0, 2.5, len(site))
    return Table(
        Path("survey.csv"), distance, rssi, np.char.add("hall", site.astype(str)), np.char.add("r", radio.astype(str))
    )


def assert_as_scipy(values, distance, rssi):
    dof = len(rssi) - 2
    line = linregress(-10 * np.log10(distance), rssi)
    quantile = t.ppf(0.975, dof)
    for name, value, error in (
        ("rssi_at_1m_dbm", line.intercept, line.intercept_stderr),
        ("path_loss_exponent", line.slope, line.stderr),
    ):
        result = values[name]
        np.testing.assert_allclose(
            (result.value, result.low, result.high),
            (value, value - quantile * error, value + quantile * error),
            rtol=1e-4,
            atol=1e-4,
        )
    squares = ((rssi - line.intercept + 10 * line.slope * np.log10(distance)) ** 2).sum()
    expected = np.sqrt(squares / np.array([dof, chi2.ppf(0.975, dof), chi2.ppf(0.025, dof)]))
    result = values["sigma_db"]
    np.testing.assert_allclose((result.value, result.low, result.high), expected, rtol=0.01)


@pytest.mark.parametrize("rows", [10, 200])
def test_the_fit_matches_scipy(rows):
    table = survey(0, radios=1, sets=1, rows=rows)
    assert_as_scipy(least_squares(table.distance, table.rssi), table.distance, table.rssi)


@pytest.mark.long
def test_similar_radios_are_not_outliers():
    assert [find_outlier_radios(survey(seed)) for seed in range(50)] == [{}] * 50


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (lambda d, site: 25.0 * (site == "hall1"), "dB stronger in hall1 than"),
        (lambda d, site: -20.0, "weaker than the others"),
        (lambda d, site: 25.0 * np.log10(d), "barely falls with distance"),
        (lambda d, site: np.random.default_rng(0).normal(0, 12, len(d)), "its residuals are 1"),
    ],
)  # fmt: skip
@pytest.mark.parametrize("radios", [3, 8])
def test_an_outlier_radio_is_reported_with_the_reason(change, reason, radios):
    table = survey(1, radios)
    of_r1 = table.radios == "r1"
    table.rssi[of_r1] += change(table.distance[of_r1], table.sets[of_r1])
    outliers = find_outlier_radios(table)
    assert list(outliers) == ["r1"]
    assert reason in outliers["r1"]
    joint_fit = fit_table(table)[0]
    assert joint_fit.rows == (~of_r1).sum()
    assert joint_fit.notes[0].startswith("Radio r1 is left out: ")


def test_fits_to_recorded_wifi_match_scipy_and_exclude_the_outlier_radio():
    table = read_table(recording("rssi/wsr_wifi.csv"))
    joint_fit, *others = fit_table(table)
    (note,) = joint_fit.notes
    assert note.startswith("Radio 00:21:6a:b2:6e:fa is left out: its residuals")
    assert "25 dB stronger in NLOS_Set_B than in LOS_Set_B" in note
    good = table.radios != "00:21:6a:b2:6e:fa"
    assert_as_scipy(joint_fit.values, table.distance[good], table.rssi[good])
    models = {fit.of: fit.values for fit in others}
    for name in np.unique(table.sets):
        in_set = table.sets == name
        assert_as_scipy(models[name], table.distance[in_set], table.rssi[in_set])
        if (in_set & ~good).any():
            assert_as_scipy(
                models[f"{name}, without outliers"], table.distance[in_set & good], table.rssi[in_set & good]
            )


ROWS = "".join(f"{d},{-40 - 2 * d}\n" for d in range(1, 12))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", ":1: the file is empty"),
        ("t,from,to,rssi\n", ":1: the header `t,from,to,rssi` has no column for `distance`"),
        ("distance,rssi\n1,-40\n", ": a fit needs at least 10 valid rows, but the table has 1"),
        (f"distance,rssi\n{ROWS}0,-30\n", ":13: `distance` must be positive, got 0"),
        (f"distance,rssi\n{ROWS}3,strong\n", ":13: `rssi` value `strong` is not a number"),
        (f"distance,rssi\n{ROWS}3\n{ROWS}", ":13: "),
        ("distance,rssi\n" + "3,-50\n" * 12, ": all distances are the same"),
        (f"distance,rssi\n{ROWS}".replace("-", ""), ": RSSI does not fall with distance"),
        ("distance,rssi,mac\n" + "".join(f"{d},-50,a\n" for d in range(1, 20)), ": RSSI does not fall with distance"),
    ],
)
def test_an_invalid_table_is_refused_with_its_line(tmp_path, text, message):
    path = tmp_path / "table.csv"
    path.write_text(text)
    with pytest.raises(LogError) as error:
        fit_table(read_table(path))
    assert str(error.value).startswith(f"{path}{message}")


def test_a_spreadsheet_export_is_read_and_left_out_rows_are_reported(tmp_path):
    rows = "".join(f'"Hall; east";{100 * d};{-40 - 30 * np.log10(d):.3f}\n'.replace(".", ",") for d in range(1, 13))
    path = tmp_path / "table.csv"
    path.write_text(f"Place;Distance [cm];RSSI (dBm)\n{rows}hall;300;\nhall;400;127\n", encoding="utf-16")
    (fit,) = calibrate(path)
    assert fit.rows == 12
    assert fit.values["rssi_at_1m_dbm"].value == pytest.approx(-40.0, abs=0.01)
    assert sum(note.startswith("Rows left out: 1") for note in fit.notes) == 2
