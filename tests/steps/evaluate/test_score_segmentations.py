"""score_segmentations: a row for every nodule and pair, and no unlogged access to the test set."""

import functools
import shutil

import h5py
import numpy as np
import pandas as pd
import pytest
from model_factory import make_cohort
from prediction_factory import read_masks, replace_masks
from score_factory import changed_plan, freeze
from shard_factory import make_consensus

from quorum.agreement.votes import Votes
from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from quorum.data.samples.shards import open_shards
from quorum.pages.formatting import python_rows
from quorum.results.evaluation.analysis_plan import read_test_set_accesses
from quorum.results.evaluation.comparison import sample_values
from scripts.evaluate.score_segmentations import score_segmentations

# 2 mm in the median over folds 2 to 4, and 3 mm over all folds.
READERS_DISTANCE_MM = {"fold0": 9, "fold1": 9, "fold2": 1, "fold3": 2, "fold4": 3, "test": 50}


@pytest.fixture(scope="module")
def cohort(tmp_path_factory):
    """A cohort with the table `agreement`, and a ball as the model of fold 0."""
    cohort = make_cohort(tmp_path_factory.mktemp("cohort"))
    cohort.train(cohort.write_experiment("ball", method="ball_oracle"), cohort.folder)
    cubes = open_shards(cohort.shards)
    parts = pd.read_csv(cohort.splits).set_index("patient_id")["part"][cubes.patient_id]
    agreement = pd.DataFrame(
        {"sample_id": cubes.sample_id, "assd_mm": parts.map(READERS_DISTANCE_MM).values}
    )
    agreement = agreement.assign(
        kind="pair", reader_a=1, reader_b=2, dice=0.8, iou=0.7, hd95_mm=3.0, is_empty_mask=False
    )
    write_table(agreement, cohort.folder / "agreement.csv", "agreement")
    return cohort


@pytest.fixture(scope="module")
def of_fold(cohort):
    """The predictions of fold 0."""
    return cohort.predict(cohort.folder / "ball.yaml", cohort.folder, flips=False)


@pytest.fixture(scope="module")
def of_test_set(cohort):
    """The predictions of the test set, with sampled masks, under the plan.json beside them."""
    path = cohort.folder / "test.h5"
    options = {"frozen_plan": freeze(cohort.folder), "out_predictions": path}
    cohort.predict(cohort.folder / "ball.yaml", cohort.folder, flips=False, **options)
    masks = read_masks(path)[:, 0]
    with h5py.File(path, "r+") as file:
        # Substitutes for sampled masks: the mask at the first click, moved along x.
        shifted = [np.roll(masks, shift, axis=-1) for shift in range(3)]
        file["samples"] = np.stack(shifted, axis=1).astype(np.uint8)
    return path


@pytest.fixture
def spoiled(of_fold, tmp_path):
    """A copy of the predictions of fold 0, to be changed."""
    return shutil.copy(of_fold, tmp_path / "bad.h5")


def run_step(cohort, folder, predictions, consensus="majority", **options) -> pd.DataFrame:
    """Run the step on predictions, with its tables in a folder; return the table `scores`."""
    score_segmentations(
        predictions=predictions,
        shards=cohort.shards,
        splits=cohort.splits,
        agreement=cohort.folder / "agreement.csv",
        out_scores=folder / "scores.csv",
        out_distributions=folder / "distributions.csv",
        out_calibration=folder / "calibration.csv",
        out_votes=folder / "votes.parquet",
        consensus=consensus,
        **options,
    )
    return read_table(folder / "scores.csv", "scores")


@pytest.fixture
def score(cohort, tmp_path):
    """`run_step` with the test's own folder."""
    return functools.partial(run_step, cohort, tmp_path)


@pytest.fixture(scope="module")
def scored_fold(cohort, of_fold, tmp_path_factory):
    """The folder with the step's tables for fold 0."""
    folder = tmp_path_factory.mktemp("scored_fold")
    run_step(cohort, folder, of_fold)
    return folder


def test_there_is_a_row_for_every_nodule_and_pair(scored_fold):
    scores = read_table(scored_fold / "scores.csv", "scores")
    # The model is compared with the consensus, the true surface, 4 readers and 4 sets of others.
    # Readers form 6 pairs, and each is compared with the others and with the consensus.
    model_rows = 1 + 1 + 4 + 4
    reader_rows = 6 + 4 + 4
    offset_rows = 1  # for the click that is 4 mm off
    assert len(scores) == 4 * (model_rows + reader_rows + offset_rows), "fold 0 has 4 nodules"
    assert scores.groupby("sample_id").size().nunique() == 1
    model = scores[(scores["subject"] == "model") & (scores["offset_mm"] == 0)]
    assert model[model["reference"] == "latent"]["dice"].min() > 0.7
    readers = scores[scores["subject"] != "model"]
    assert readers["dice"].between(0.5, 1).all()
    assert (readers["offset_mm"] == 0).all()
    # The median of `READERS_DISTANCE_MM` over the training folds; the scored fold would give 9.
    assert (scores["readers_distance_mm"] == 2).all()
    assert set(scores["part"]) == {"fold0"}


def model_dice(scores) -> pd.DataFrame:
    """Return the model's Dice for the central click, by nodule (rows) and reference (columns)."""
    model = scores.query("subject == 'model' and offset_mm == 0")
    return model.pivot_table("dice", "sample_id", "reference")


@pytest.mark.parametrize("consensus", ["staple", 0.75])
def test_the_consensus_can_be_staple_or_a_share_of_the_readers(cohort, score, of_fold, consensus):
    scores = score(of_fold, consensus, consensus_files=make_consensus(cohort.shards, consensus))
    assert model_dice(scores)["consensus"].gt(0).all()


def test_the_consensus_can_be_a_single_reader(score, of_fold):
    dice = model_dice(score(of_fold, consensus="reader2"))
    assert dice["consensus"].gt(0).all()
    assert dice["consensus"].equals(dice["reader2"])


def test_damaged_or_mismatched_predictions_are_refused(score, spoiled, tmp_path):
    with h5py.File(spoiled, "r+") as file:
        file["probability"] = np.full((4, 1, *file.attrs["shape_vox"]), np.nan)
    with pytest.raises(InputError, match=r"is not a probability \(it is NaN"):
        score(spoiled)
    with h5py.File(spoiled, "r+") as file:
        first_id = file["sample_id"].asstr()[0]
        file["sample_id"][0] = "feedbeef-feedbeef"
    with pytest.raises(InputError, match="1 samples that are in no shard"):
        score(spoiled)
    with h5py.File(spoiled, "r+") as file:
        file["sample_id"][0] = first_id
        file.attrs["data_kind"] = "scan"
    with pytest.raises(InputError, match="scan predictions, phantom shards"):
        score(spoiled)
    spoiled.write_bytes(spoiled.read_bytes()[:4000])
    with pytest.raises(InputError, match=r"bad\.h5"):
        score(spoiled)
    assert not (tmp_path / "scores.csv").exists()


def test_an_unknown_consensus_is_refused(score, of_fold):
    with pytest.raises(InputError, match="'majorty'"):
        score(of_fold, "majorty")


def test_predictions_of_another_fold_or_with_a_repeated_nodule_are_refused(score, spoiled):
    with h5py.File(spoiled, "r+") as file:
        file.attrs["part"] = "fold1"
    with pytest.raises(InputError, match="are for fold1 but contain the patient"):
        score(spoiled)
    with h5py.File(spoiled, "r+") as file:
        file.attrs["part"] = "fold0"
        file["sample_id"][1] = file["sample_id"][0]
    with pytest.raises(InputError, match="1 that occur twice"):
        score(spoiled)


def test_the_test_set_needs_a_frozen_plan_and_each_access_is_logged(score, of_test_set, tmp_path):
    frozen_plan = of_test_set.with_name("plan.json")
    access_log = tmp_path / "test_set_accesses"
    with pytest.raises(InputError, match="without a frozen analysis plan"):
        score(of_test_set)
    with pytest.raises(InputError, match="without logging it"):
        score(of_test_set, frozen_plan=frozen_plan)
    for count in (1, 2):
        scores = score(of_test_set, frozen_plan=frozen_plan, access_log=access_log)
        assert len(read_test_set_accesses(access_log)) == count
    assert set(scores["part"]) == {"test"}
    # The median of `READERS_DISTANCE_MM` over what the ensemble's members were trained on: all
    # folds, but no patient of the test set.
    assert (scores["readers_distance_mm"] == 3).all()


def test_a_test_set_that_would_give_no_verdict_stays_locked_until_the_user_decides(
    score, of_test_set, tmp_path, monkeypatch
):
    # As if these phantoms were real, and could get a verdict.
    monkeypatch.setattr("scripts.evaluate.score_segmentations.NO_CLAIM", {})
    real = shutil.copy(of_test_set, tmp_path / "real.h5")
    with h5py.File(real, "r+") as file:
        file.attrs.update(experiment="unet", seeds=[0, 1, 2])
    access_log = tmp_path / "test_set_accesses"
    options = {"frozen_plan": of_test_set.with_name("plan.json"), "access_log": access_log}
    with pytest.raises(InputError, match=r"requires 20 patients.*without_verdict"):
        score(real, **options)
    assert read_test_set_accesses(access_log).empty
    score(real, **options, without_verdict=True)
    assert len(read_test_set_accesses(access_log)) == 1


def test_the_votes_give_the_same_dice_as_the_scores(scored_fold):
    scores = read_table(scored_fold / "scores.csv", "scores")
    scores = scores.query("subject == 'model' and offset_mm == 0")
    dice = scores.set_index(["sample_id", "reference"])["dice"]
    rows = python_rows(read_table(scored_fold / "votes.parquet", "votes"))
    assert len(rows) == scores["sample_id"].nunique()
    for row in rows:
        of_model = Votes.from_row(row).against_others()[0][-1]
        expected = [dice[row["sample_id"], f"others{reader}"] for reader in (1, 2, 3, 4)]
        assert of_model == pytest.approx(expected)


def test_sampled_masks_are_scored_as_a_distribution(score, of_test_set, tmp_path):
    frozen_plan = of_test_set.with_name("plan.json")
    score(of_test_set, frozen_plan=frozen_plan, access_log=tmp_path / "test_set_accesses")
    distributions = read_table(tmp_path / "distributions.csv", "distributions")
    assert set(distributions["sample_source"]) == {"samples"}
    # `of_test_set` has three shifted copies of each mask.
    assert (distributions["num_samples"] == 3).all()
    assert (distributions["samples_diversity"] > 0).all()
    # Without the pairs of a mask with itself, the diversities that are subtracted are larger.
    assert (distributions["ged_squared_distinct"] < distributions["ged_squared"]).all()


def test_predictions_under_another_plan_or_none_are_refused_before_any_access(
    score, of_test_set, tmp_path
):
    access_log = tmp_path / "test_set_accesses"
    other_plan = freeze(tmp_path, changed_plan(tmp_path, margin_dice=0.05))
    with pytest.raises(InputError, match="were made under the analysis plan"):
        score(of_test_set, frozen_plan=other_plan, access_log=access_log)
    bare = shutil.copy(of_test_set, tmp_path / "bare.h5")
    with h5py.File(bare, "r+") as file:
        del file.attrs["analysis_plan_sha256"]
    with pytest.raises(InputError, match="made under the analysis plan none"):
        score(bare, frozen_plan=of_test_set.with_name("plan.json"), access_log=access_log)
    assert not list(access_log.glob("*"))


def test_without_sampled_masks_the_thresholded_mask_is_the_distribution(scored_fold):
    distributions = read_table(scored_fold / "distributions.csv", "distributions")
    assert set(distributions["sample_source"]) == {"threshold"}
    assert distributions["ged_squared_distinct"].isna().all()
    assert (distributions["readers_diversity"] > 0).all()


def test_a_model_without_probabilities_has_no_calibration(scored_fold):
    distributions = read_table(scored_fold / "distributions.csv", "distributions")
    assert distributions[["brier_band", "bias_band"]].isna().all(axis=None)
    assert not read_table(scored_fold / "calibration.csv", "calibration")["num_voxels"].any()
    compared = sample_values(read_table(scored_fold / "scores.csv", "scores"), distributions)
    assert ("ged_squared", "readers") in compared
    assert ("brier_band", "readers") not in compared


def test_calibration_bins_count_every_voxel_of_the_band(score, spoiled, tmp_path):
    masks = read_masks(spoiled)
    with h5py.File(spoiled, "r+") as file:
        file["probability"] = masks.astype(np.float16)
    score(spoiled)
    distributions = read_table(tmp_path / "distributions.csv", "distributions")
    bins = read_table(tmp_path / "calibration.csv", "calibration")
    assert bins["num_voxels"].sum() == distributions["num_band_voxels"].sum()
    # A ball of 0 and 1 only fills the outermost bins.
    assert bins.loc[bins["num_voxels"] > 0, "bin"].tolist() == [0, 9]


@pytest.mark.parametrize(("shift", "axis"), [(1, 0), (4, -1)], ids=["swapped", "shifted"])
def test_masks_of_another_nodule_or_place_score_badly(score, scored_fold, spoiled, shift, axis):
    """A negative control: masks are rolled to the next nodule, or by four voxels along x."""

    def mean_dice(scores):
        return scores.query("reference == 'consensus' and offset_mm == 0")["dice"].mean()

    replace_masks(spoiled, np.roll(read_masks(spoiled), shift, axis))
    unspoiled = read_table(scored_fold / "scores.csv", "scores")
    assert mean_dice(unspoiled) > mean_dice(score(spoiled)) + 0.05
