"""The task rating: known results, and runs from training to their tables."""

import numpy as np
import pandas as pd
import pytest
import torch
from scored_runs import assert_scored_on_held_out_folds, train_rater, write_first_readers_masks
from sklearn.metrics import roc_auc_score

from quorum.chest.ordinal import SUSPICION_ROW, moments
from quorum.chest.rating_scales import RATINGS, SCALES
from quorum.core.errors import InputError
from quorum.learning.tasks.rating.calibration import KnownNodules
from quorum.learning.tasks.rating.measures import _aurocs_for_other_readers, by_diagnosis, summarize
from quorum.learning.tasks.rating.ordinal import shares_over
from quorum.learning.tasks.rating.scores import reader_diameters
from quorum.metrics.bootstrap import Bootstrap, Estimate
from quorum.metrics.classification import weighted_auc
from quorum_ct_reader.measurements.similar_nodules import most_similar


@pytest.fixture(scope="module")
def runs(tmp_path_factory):
    return train_rater(tmp_path_factory.mktemp("rated"))


@pytest.fixture(scope="module")
def masks(runs, tmp_path_factory):
    """A segmenter's predictions for each of the runs' folds."""
    folder = tmp_path_factory.mktemp("masks")
    return [write_first_readers_masks(runs.cohort, folder, fold) for fold in (0, 1)]


def test_a_distribution_over_readers_gives_their_mean_and_spread():
    values = np.array([[1, 1, 3, SCALES[name][-1]] for name in RATINGS])
    # Ratings are (nodule, rating, reader); four of eight readers are present.
    ratings = torch.full((1, len(RATINGS), 8), torch.nan)
    ratings[0, :, :4] = torch.from_numpy(values)
    means, spreads = moments(shares_over(ratings))
    assert means[0] == pytest.approx(values.mean(1))
    assert spreads[0] == pytest.approx(values.std(1))


def test_a_rating_that_no_reader_gave_has_no_shares():
    ratings = torch.ones((1, len(RATINGS), 8))  # (nodule, rating, reader)
    ratings[0, 0] = torch.nan
    # The first rating has five levels, and so the first four shares.
    assert shares_over(ratings)[0, :4].isnan().all()


def test_the_weighted_auc_is_scikit_learns_and_nan_if_no_pair_is_allowed():
    generator = np.random.default_rng(0)
    labels = generator.random(60) < 0.5
    scores = generator.integers(0, 9, 60)
    weights = Bootstrap(resamples=5).weights(np.arange(60) // 2)  # two nodules per patient
    expected = [roc_auc_score(labels, scores, sample_weight=row) for row in weights]
    np.testing.assert_allclose(weighted_auc(scores, labels, weights), expected)
    no_pair = np.zeros((labels.sum(), (~labels).sum()), bool)
    assert np.isnan(weighted_auc(scores, labels, weights, no_pair)).all()


def test_the_most_similar_nodules_are_found_with_what_their_readers_said():
    ratings = torch.full((4, len(RATINGS), 3), 3.0)
    ratings[1, SUSPICION_ROW] = torch.tensor([5.0, 4.0, torch.nan])
    volume_mm3 = torch.tensor([100.0, 100, 900, 105])
    known = KnownNodules(sample_id=list("abcd"), ratings=ratings, volume_mm3=volume_mm3)
    means = np.full(len(RATINGS), 3.0)
    # a, c and d have just these ratings, but c is nine times as large. Only b is suspicious.
    assert most_similar(known.fully_rated(), means, volume_mm3=100.0).sample_ids[:2] == ["a", "d"]
    means[SUSPICION_ROW] = 4.5
    similar = most_similar(known.fully_rated(), means, volume_mm3=100.0)
    assert (similar.sample_ids[0], similar.suspicion[0]) == ("b", "5,4")


def assert_unknown_diagnosis_is_left_out(scores: pd.DataFrame) -> None:
    diagnoses = pd.DataFrame({"patient_id": scores["patient_id"].unique()})
    diagnoses["diagnosis"] = ["benign", "malignant, primary", "malignant, metastatic", "unknown"]
    first_row = by_diagnosis(scores, diagnoses)[0]
    assert first_row["num_patients"] == len(diagnoses) - 1


def test_a_run_is_scored_with_the_masks_of_the_readers_and_of_a_model(runs, masks, tmp_path):
    tables = runs.score(tmp_path / "tables", masks=masks)
    scores = tables["rating_scores"]
    # Eight held-out nodules, each with the readers' mask and with the model's.
    assert len(scores) == 8 * len(RATINGS) * 2
    assert_scored_on_held_out_folds(scores, runs.cohort)
    for name, rows in scores.groupby("rating"):
        assert rows["predicted"].between(1, SCALES[name][-1]).all()
    areas = (
        tables["rating_summary"].query("measure == 'auroc'").set_index(["mask_source", "subject"])
    )
    assert areas["value"]["readers", "volume"] == 1, "these phantoms are suspicious by their size"
    assert_unknown_diagnosis_is_left_out(scores)


def test_masks_of_another_fold_are_refused(runs, masks, tmp_path):
    """There are runs of folds 0 and 1, but no file of masks contains the samples of fold 1."""
    with pytest.raises(InputError, match="contains the samples of fold 1"):
        runs.score(tmp_path / "tables", masks=masks[:1])


def pairs_of_equal_volume() -> pd.DataFrame:
    """Return the scores of 80 nodules in pairs of equal volume, rated 5 and 1.

    The first nodule has three readers, and all others four.
    """
    numbers = np.arange(80)
    levels = np.where(numbers % 2, 1, 5)
    volumes_mm3 = 100.0 + numbers // 2
    scores = pd.DataFrame(
        {
            "sample_id": numbers.astype(str),
            "patient_id": numbers.astype(str),
            "reader_values": [[level] * 4 for level in levels],
            "num_readers": np.where(numbers == 0, 3, 4),
            "predicted": levels + np.random.default_rng(0).normal(size=80),
            "spread": 0.0,
            "share_suspecting": levels / 5,
            "from_characteristics": 3.0,
            "diameter_mm": 9.0,
            "volume_mm3": volumes_mm3,
            "reader_diameters_mm": [[9.0] * 4] * 80,
            "reader_volumes_mm3": [[volume] * 4 for volume in volumes_mm3],
        }
    )
    return scores.assign(
        experiment="x", data_kind="scan", fold=0, seed=0, mask_source="readers", rating="malignancy"
    )


def test_among_nodules_of_similar_volume_the_volume_has_an_auroc_of_one_half():
    scores = pairs_of_equal_volume()
    summary = summarize(scores, min_readers=4, resamples=100, seed=0)["rating_summary"]
    areas = summary[summary["measure"] == "auroc_like_volume"].set_index("subject")
    assert areas.loc["model", "value"] > 0.95
    assert areas.loc["volume", "value"] == pytest.approx(0.5, abs=0.02)
    assert areas.loc["characteristics", "value"] == 0.5, "they are constant"
    assert areas.loc["model - volume", "low"] > 0.3
    assert set(areas["num_samples"]) == {79}, "one had three readers"


def test_asking_for_more_readers_than_any_nodule_has_is_refused():
    scores = pairs_of_equal_volume()
    with pytest.raises(InputError, match="no nodule was segmented by 5 readers"):
        summarize(scores, min_readers=5, resamples=100, seed=0)


def areas_for_other_readers(scores, bootstrap):
    """Return each subject's AUROC in the data and in each resample; a row is a patient."""
    measures = _aurocs_for_other_readers(scores.assign(fold=0), bootstrap.weights(scores.index))
    return {measure.subject: measure.values for measure in measures}


def test_the_interval_of_model_minus_reader_has_95_percent_coverage():
    """The network is drawn like a fifth reader: the true difference from a reader is 0."""
    generator = np.random.default_rng(0)
    num_covered = 0
    for seed in range(100):
        truth = generator.normal(size=(100, 1))
        ratings = np.clip(np.rint(3 + 1.2 * truth + generator.normal(size=(100, 5))), 1, 5)
        scores = pd.DataFrame({"predicted": ratings[:, 4]})
        # Diameters and volumes must be there, but play no part: the ratings replace them.
        for column in ("reader_values", "reader_diameters_mm", "reader_volumes_mm3"):
            scores[column] = ratings[:, :4].tolist()
        areas = areas_for_other_readers(scores, Bootstrap(resamples=200, seed=seed))
        difference = Estimate.from_resamples(areas["model - reader"])
        num_covered += difference.low <= 0 <= difference.high
    assert 91 <= num_covered <= 99, "one draw of patients for each reader gives about 79"


def test_a_diameter_is_the_longest_line_in_a_slice_of_a_readers_mask():
    """Of two nodules, the first reader drew both as a rectangle of 6 x 8 pixels.

    Its corners' centres are 5 and 7 pixels apart, and a diameter adds one pixel. The second reader
    drew only the second nodule: a line of 12 pixels, and a speck on another slice.
    """
    readers = np.zeros((2, 5, 20, 20), np.uint8)
    readers[:, 1, 4:10, 5:13] |= 0b01
    readers[1, 2, 3:15, 6] |= 0b10
    readers[1, 4, 2, 2] |= 0b10
    diameters_mm = reader_diameters(readers, spacing_mm=2.0)
    assert diameters_mm[:, 2:].max() == 0, "there are no further readers"
    np.testing.assert_allclose(diameters_mm[:, 0], 2 * (np.hypot(5, 7) + 1), rtol=0.002)
    assert diameters_mm[:, 1].tolist() == [0, 2 * 12]


def test_the_auroc_of_the_diameter_is_the_mean_over_each_readers_own_diameters():
    """Two readers, of whom the second draws every suspicious nodule larger.

    So the diameter's AUROC is 0.5 for the first and 1 for the second. Constants have 0.5.
    """
    levels = [1] * 10 + [5] * 10
    scores = pd.DataFrame(
        {
            "predicted": 3.0,
            "reader_values": [[level, level] for level in levels],
            "reader_volumes_mm3": [[7.0, 7.0]] * 20,
            "reader_diameters_mm": [[8.0, 5.0 + level] for level in levels],
        }
    )
    areas = areas_for_other_readers(scores, Bootstrap(resamples=0))
    assert {subject: values[0] for subject, values in areas.items()} == {
        "model": 0.5,
        "reader": 1,
        "diameter": 0.75,
        "volume": 0.5,
        "model - reader": -0.5,
        "model - diameter": -0.25,
        "model - volume": 0,
    }
