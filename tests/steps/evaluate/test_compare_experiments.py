"""compare_experiments: paired differences, resampling by patient, one definition for all rows."""

import re

import numpy as np
import pandas as pd
import pytest
from score_factory import (
    ANALYSIS_PLAN,
    make_calibration,
    make_distributions,
    make_scores,
    write_runs,
)

from quorum.agreement.measures import MEASURES
from quorum.agreement.summarizing import separate_absent_structures
from quorum.config.evaluation import BootstrapConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.metrics.bootstrap import Bootstrap
from quorum.results.evaluation.comparison import read_runs, require_same_cohort
from quorum.results.evaluation.summary import offset_rows, summary_rows
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sections.answer import MainResults
from scripts.evaluate.compare_experiments import compare_experiments

BOOTSTRAP = Bootstrap(resamples=500)
PLANNED = Bootstrap(resamples=500, seed=1, is_studentised=True)
TABLES = ("summary", "offsets", "pairs", "spread", "ranks", "bland_altman", "calibration")


def by_measure(scores):
    """Return the summary of untruncated nodules by measure and reference."""
    scores = separate_absent_structures(scores)
    distributions = make_distributions(scores)
    summary = pd.DataFrame(summary_rows(scores, distributions, BOOTSTRAP, PLANNED))
    return summary[summary["subset"] == "whole"].set_index(["measure", "reference"])


@pytest.fixture(scope="module")
def summary():
    """The summary of 20 nodules of 10 patients. Their base Dice in `make_scores` averages 0.73."""
    return by_measure(make_scores(nodules=20))


def test_dice_against_the_other_readers_and_its_paired_difference(summary):
    """`make_scores` has a mean base Dice of 0.73. Readers add 0.025, and the model 0.1 more."""
    others = summary.xs("others", level="reference")
    assert others.loc["dice", "value"] == pytest.approx(0.73 + 0.1 + 0.025)
    assert others.loc["reader_dice", "value"] == pytest.approx(0.73 + 0.025)
    difference = others.loc["dice_difference"]
    assert difference["value"] == pytest.approx(0.1)
    # Every nodule has the same difference, so its interval has no width, unlike that of the Dice.
    assert difference["high"] - difference["low"] == pytest.approx(0, abs=1e-12)
    assert others.loc["dice", "high"] - others.loc["dice", "low"] > 0.01
    assert (difference["num_samples"], difference["num_patients"]) == (20, 10)


def test_a_difference_to_a_reader_has_the_planned_interval():
    scores = make_scores(nodules=20)
    scores.loc[(scores["subject"] == "model") & (scores["sample_id"] == "nodule00"), "dice"] -= 0.5
    row = by_measure(scores).loc["dice_difference", "others"]
    expected = PLANNED.mean([-0.4] + [0.1] * 19, np.arange(20) // 2)
    assert [row["low"], row["high"]] == pytest.approx([expected.low, expected.high])


def test_images_without_a_lesion_are_scored_apart():
    """Two of six have none. The model marks something in one, which would be a Dice of 0."""
    scores = make_scores(nodules=6)
    marked, clean = (scores["sample_id"] == name for name in ("nodule04", "nodule05"))
    scores.loc[marked, ["dice", "is_empty", "is_penalized"]] = [0, True, True]
    scores.loc[clean, ["dice", "is_empty", "volume_mm3"]] = [np.nan, True, 0]
    rows = by_measure(scores).xs("consensus", level="reference")
    expected = by_measure(make_scores(nodules=4)).loc[("dice", "consensus"), "value"]
    assert rows.loc["dice", ["value", "num_samples"]].tolist() == pytest.approx([expected, 4])
    assert rows.loc["case_specificity", ["value", "num_samples"]].tolist() == [0.5, 2]
    assert rows.loc["case_sensitivity", ["value", "num_samples"]].tolist() == [1, 4]
    assert rows.loc["hd95_mm", "num_penalized"] == 0


def test_a_missed_lesion_still_counts():
    scores = make_scores(nodules=2)
    missed = scores["sample_id"] == "nodule01"
    scores.loc[missed, ["dice", "is_empty", "is_penalized", "volume_mm3"]] = [0, True, True, 0]
    rows = by_measure(scores).xs("consensus", level="reference")
    assert rows.loc["dice", "num_samples"] == 2
    assert {"case_sensitivity", "case_specificity"}.isdisjoint(rows.index)


def test_every_measure_against_the_other_readers_is_paired_with_a_readers(summary):
    others = summary.xs("others", level="reference")
    for measure in MEASURES:
        model = others.loc[measure, "value"]
        reader = others.loc[f"reader_{measure}", "value"]
        assert others.loc[f"{measure}_difference", "value"] == pytest.approx(model - reader)
    # Both are constants in `make_scores`.
    assert others.loc["reader_hd95_mm", "value"] == 1.5
    assert others.loc["absolute_volume_error_mm3", "value"] == 10


def test_against_single_readers_only_dice_is_paired(summary):
    """In `make_scores`, the model has the base Dice, and pairs of readers 0.05 less."""
    readers = summary.xs("readers", level="reference")
    assert {name for name in readers.index if name.startswith("reader_")} == {"reader_dice"}
    assert readers.loc["dice_difference", "value"] == pytest.approx(0.05)


def test_the_means_against_the_consensus_are_those_of_the_scores(summary):
    """In `make_scores`, volumes are off by 10 mm³; the model adds 0.15 to a mean Dice of 0.73."""
    assert summary.loc[("absolute_volume_error_mm3", "consensus"), "value"] == 10
    assert summary.loc[("dice", "consensus"), "value"] == pytest.approx(0.73 + 0.15)


@pytest.mark.slow
def test_seeds_are_averaged_within_nodules_and_folds_pooled():
    """Four nodules gain 0 with one seed and 0.2 with another; two of another fold gain 0.1."""
    parts = [make_scores(seed=0, lift=0.0), make_scores(seed=1, lift=0.2)]
    parts.append(make_scores(fold=1, nodules=2))
    table = by_measure(pd.concat(parts))
    row = table.loc[("dice_difference", "others")]
    assert row["value"] == pytest.approx(0.1)
    assert (row["num_samples"], row["num_patients"], row["num_runs"]) == (6, 3, 3)


@pytest.mark.slow
def test_the_penalty_for_a_readers_empty_mask_counts_only_for_the_readers():
    scores = make_scores()
    lost = (scores["sample_id"] == "nodule01") & (scores["reference"] == "others2")
    scores.loc[lost & (scores["subject"] == "reader2"), ["is_penalized", "hd95_mm"]] = True, 97.5
    others = by_measure(scores).xs("others", level="reference")
    assert others.loc["hd95_mm", "num_penalized"] == 0
    assert others.loc["reader_hd95_mm", "num_penalized"] == 1
    assert others.loc["hd95_mm_difference", "num_penalized"] == 1
    # One of 4 nodules x 4 left-out readers has 97.5 mm instead of the usual 1.5 mm.
    assert others.loc["hd95_mm_difference", "value"] == pytest.approx((1.5 - 97.5) / 16)


def test_dice_is_summarized_for_each_offset_of_the_click():
    """The nodules' base Dice is 0.73 on average. A central click adds 0.15; one 8 mm off, -0.1."""
    table = pd.DataFrame(offset_rows(make_scores(nodules=20), BOOTSTRAP)).set_index("offset_mm")
    assert table.loc[0, "dice"] == pytest.approx(0.88)
    assert table.loc[8, "dice"] == pytest.approx(0.63)
    assert table.loc[8, "low"] <= 0.63 <= table.loc[8, "high"]


def compare(folder, runs):
    """Run the step on the scores of some runs, and return its tables by name."""
    compare_experiments(
        scores=write_runs(folder, "scores", runs),
        distributions=write_runs(folder, "distributions", map(make_distributions, runs)),
        calibrations=write_runs(folder, "calibration", map(make_calibration, runs)),
        analysis_plan=ANALYSIS_PLAN,
        config=BootstrapConfig(bootstrap_resamples=200),
        **{f"out_{name}": folder / f"{name}.csv" for name in TABLES},
    )
    return {name: read_table(folder / f"{name}.csv", name) for name in TABLES}


def test_two_experiments_with_equal_scores_are_equal_in_every_table(tmp_path):
    tables = compare(tmp_path, [make_scores("unet"), make_scores("ball")])
    summary = tables["summary"]
    assert summary["experiment"].unique().tolist() == ["unet", "ball"]
    first, second = (
        part.drop(columns="experiment").reset_index(drop=True)
        for _, part in summary.groupby("experiment")
    )
    pd.testing.assert_frame_equal(first, second)
    # Two experiments, with clicks at 0 and 8 mm.
    assert len(tables["offsets"]) == 4
    # Two identical experiments never differ, and two patients can't show a difference.
    assert (tables["pairs"]["difference"] == 0).all()
    assert tables["pairs"]["p_value"].isna().all()
    assert tables["ranks"]["rank"].eq(1.5).all()  # a tie for ranks 1 and 2
    pooled = tables["calibration"]
    # `make_calibration` fills five bins with ten voxels each.
    assert pooled.groupby("experiment")["num_voxels"].sum().tolist() == [50, 50]


def tumour_scores(name, dice, *, invents=False, num_missed=0):
    """Return the scores of 12 ill and 12 healthy patients. The first tumours may be missed."""
    scores = make_scores(name, nodules=24).query("reference == 'consensus' and offset_mm == 0")
    scores = scores[scores["subject"] == "model"].reset_index(drop=True)
    is_ill, is_missed = scores.index < 12, scores.index < num_missed
    has_marked = np.where(is_ill, ~is_missed, invents)
    return scores.assign(
        patient_id=scores["sample_id"],
        data_kind="scan",
        dice=np.select([is_ill & has_marked, is_ill | has_marked], [dice, 0], np.nan),
        hd95_mm=np.select([is_ill & has_marked, is_ill | has_marked], [1, 49], np.nan),
        volume_mm3=100.0 * has_marked,
        is_empty=~(is_ill & has_marked),
        is_penalized=is_ill != has_marked,
    )


def test_the_table_and_the_console_show_invented_and_missed_tumours(tmp_path):
    runs = [
        tumour_scores("careful", 0.8),
        tumour_scores("misses", 0.8, num_missed=3),
        tumour_scores("invents", 0.9, invents=True),
    ]
    (answer,) = MainResults(ReportInputs(tables=compare(tmp_path, runs))).answers()
    (table,) = answer.shown_tables
    latex = answer.latex(table, tag="")
    specificities = {row["method"]: table.cells(row)[-1] for row in table.rows}
    assert {name: (cell.text, cell.is_bold) for name, cell in specificities.items()} == {
        "careful": ("1.00", True),
        "misses": ("1.00", True),
        "invents": ("0.00", False),
    }
    assert "against the mask of one reader" in latex
    assert re.search(r"penalty affects 3 \w+ for misses\.", latex)
    # Each method was trained once.
    assert not any("*" in cell.text for row in table.rows for cell in table.cells(row))
    console = " ".join(" ".join(answer.console_lines(tag="")).split())
    assert re.search(r"invents Dice [^(]*\([^)]*\) specificity by case 0", console)


def test_scores_that_cannot_be_compared_are_refused(tmp_path):
    scores = make_scores()
    runs = [scores, make_scores("ball", nodules=3), make_scores("ball").assign(data_kind="phantom")]
    usual, fewer, phantom = write_runs(tmp_path, "scores", runs)
    with pytest.raises(InputError, match="given twice"):
        read_runs([usual, usual], "scores")
    with pytest.raises(InputError, match="different samples"):
        require_same_cohort(read_runs([usual, fewer], "scores"))
    with pytest.raises(InputError, match="cut_out and phantom"):
        read_runs([usual, phantom], "scores")
    with pytest.raises(InputError, match="can't be read"):
        read_runs([tmp_path / "missing.csv"], "scores")
    with pytest.raises(InputError, match="different runs or samples"):
        require_same_cohort(scores, make_distributions(make_scores(seed=1)))
    with pytest.raises(InputError, match="contains scores of the test set"):
        compare(tmp_path, [scores.assign(part="test")])
