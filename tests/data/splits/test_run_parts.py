"""Which folds a run trains on, is validated on, and is scored on."""

import numpy as np
import pytest

from quorum.core.errors import InputError
from quorum.core.pseudonyms import Pseudonyms
from quorum.core.tables import read_table
from quorum.data.samples.shards import open_shards
from quorum.data.splits.split import RunParts, patient_order, run_parts, samples_of


@pytest.mark.parametrize("fold", range(5))
def test_parts_of_a_run_cover_all_folds_once_and_never_the_test_part(fold):
    parts = run_parts(fold, num_folds=5)
    assert parts.score == [f"fold{fold}"]
    assert parts.validate == [f"fold{(fold + 1) % 5}"]
    assert sorted(parts.train + parts.validate + parts.score) == [f"fold{k}" for k in range(5)]


def test_the_order_of_shards_changes_no_order_of_samples(cohort):
    splits = read_table(cohort.splits, "splits")

    def sample_ids(shards):
        samples = open_shards(shards)
        return samples.sample_id[samples_of(samples, splits, ["fold0", "fold1"])].tolist()

    assert sample_ids(cohort.shards) == sample_ids(cohort.shards[::-1])


def test_the_key_for_pseudonyms_changes_neither_batches_nor_sampled_patients(cohort, tmp_path):
    def orders(key_name):
        rename = np.vectorize(Pseudonyms(tmp_path / key_name).of)
        splits = read_table(cohort.splits, "splits")
        splits["patient_id"] = rename(splits["patient_id"])
        samples = open_shards(cohort.shards)
        for column in ("patient_id", "sample_id"):
            samples.columns[column] = rename(samples.columns[column])
        indices = samples_of(samples, splits, ["fold0", "fold1", "fold2"])
        return indices, patient_order(samples.patient_id[indices], seed=0).tolist()

    assert orders("here") == orders("there")


# Fold 5 of 5 is valid: it stands for the final model.
@pytest.mark.parametrize(("fold", "num_folds"), [(6, 5), (-1, 5), (0, 2)])
def test_a_fold_out_of_range_or_too_few_folds_are_refused(fold, num_folds):
    with pytest.raises(InputError, match="at least 3 folds"):
        run_parts(fold, num_folds)


def test_two_folds_are_enough_without_validation():
    # Without a fold of its own, validation uses the training fold.
    expected = RunParts(train=["fold0"], validate=["fold0"], score=["fold1"])
    assert run_parts(fold=1, num_folds=2, has_validation=False) == expected
