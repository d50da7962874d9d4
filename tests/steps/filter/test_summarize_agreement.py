"""summarize_agreement: a tiny cohort, and the values that are known of LIDC-IDRI."""

import numpy as np
import pytest
from annotation_factory import default_tables, real_agreement, real_tables

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from scripts.filter.measure_agreement import measure_agreement
from scripts.filter.summarize_agreement import summarize_agreement


def run_summarize_agreement(tables, cohort, agreement, folder):
    """Summarize the agreement of a cohort's readers, and return the table."""
    summarize_agreement(
        nodules=cohort,
        series=tables["series"],
        all_nodules=tables["nodules"],
        annotations=tables["annotations"],
        agreement=agreement,
        out_summary=folder / "summary.csv",
        num_resamples=50,
    )
    return read_table(folder / "summary.csv", "reader_agreement")


def value_of(summary, measure: str) -> float:
    rows = summary[(summary["stratum"] == "all") & (summary["measure"] == measure)]
    return float(rows["value"].iloc[0])


def test_a_tiny_cohort_gets_its_measures_by_stratum(tmp_path):
    tables = default_tables()
    inputs = {name: tables[name] for name in ("nodules", "series", "slices", "contours")}
    agreement = tmp_path / "agreement.csv"
    measure_agreement(**inputs, out_agreement=agreement, threads=2)
    summary = run_summarize_agreement(tables, tables["nodules"], agreement, tmp_path)
    assert set(summary["stratum"]) >= {"all", "diameter_mm", "slice_spacing_mm"}
    assert value_of(summary, "diversity") == pytest.approx(1 - value_of(summary, "iou"))
    # In part of LIDC-IDRI, these two scales were reportedly used the wrong way round.
    flagged = summary[summary["measure"].isin(["alpha_spiculation", "alpha_lobulation"])]
    assert flagged["note"].str.contains("inverted").all()
    assert np.isnan(value_of(summary, "alpha_margin"))  # every rating is 3
    # The factory's seven nodules have 1, 3, and five times at least 4 readers.
    shares = [value_of(summary, f"share_marked_by_{count}") for count in (1, 2, 3, 4)]
    assert shares == pytest.approx([1 / 7, 0, 1 / 7, 5 / 7])


@pytest.mark.slow
def test_lidc_idris_nodules_of_four_readers_have_their_known_agreement(real_data, tmp_path):
    """The readers' agreement as measured with pylidc's masks."""
    four = real_agreement()
    summary = run_summarize_agreement(real_tables(), four["nodules"], four["agreement"], tmp_path)
    measured = {"dice": 0.773, "iou": 0.642, "diversity": 0.358}
    for measure, expected in measured.items():
        assert value_of(summary, measure) == pytest.approx(expected, abs=1e-3)
    row = summary[(summary["stratum"] == "all") & (summary["measure"] == "iou")].iloc[0]
    assert (row["num_samples"], row["num_patients"]) == (897, 554)
    assert row["low"] < row["value"] < row["high"]
    assert value_of(summary, "existence_drawn") == pytest.approx(0.564, abs=1e-3)
    assert value_of(summary, "alpha_malignancy") == pytest.approx(0.431, abs=1e-3)
    assert value_of(summary, "icc_diameter_mm") == pytest.approx(0.935, abs=1e-3)
    by_texture = summary.query("stratum == 'texture_median' and measure == 'dice'")
    counts = dict(zip(by_texture["level"], by_texture["num_samples"], strict=True))
    assert counts == {"ground glass": 41, "part-solid": 13, "solid": 843}


def test_a_missing_table_is_refused(tmp_path):
    inputs = ("nodules", "all_nodules", "agreement", "annotations", "series")
    with pytest.raises(InputError, match="can't be read"):
        summarize_agreement(
            **dict.fromkeys(inputs, tmp_path / "none.csv"),
            out_summary=tmp_path / "summary.csv",
        )
