"""A locked test set and folds: disjoint by patient, balanced, seeded."""

import functools
from collections import defaultdict
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from annotation_factory import default_tables, make_tables, real_tables
from hypothesis import given, settings
from hypothesis import strategies as st

from quorum.config.cohort import SplitConfig
from quorum.core.errors import InputError
from quorum.core.pseudonyms import Pseudonyms
from quorum.core.tables import read_table, write_table
from quorum.data.datasets.lidc.nodules import list_nodules, nodule_strata
from quorum.data.samples.listing import write_listing
from quorum.data.samples.pseudonyms import pseudonymize
from quorum.data.samples.sample import ListedSample
from quorum.data.splits.stratification import (
    assign_parts,
    count_strata,
    part_shares,
    patient_sites,
    published_parts,
)
from scripts.train.split_patients import split_patients


@functools.cache
def listing_of(nodules: Path) -> Path:
    """List the samples of a table `nodules` beside it, and return the list's path."""
    path = nodules.with_suffix(".parquet")
    write_listing(list_nodules(read_table(nodules, "nodules"), contours_of=defaultdict(list)), path)
    return path


def run_split_patients(nodules, out, test_fraction=0.2, num_folds=5, seed=0) -> pd.DataFrame:
    config = SplitConfig(test_fraction=test_fraction, num_folds=num_folds, seed=seed)
    split_patients(samples=listing_of(nodules), out_splits=out, config=config)
    return read_table(out, "splits")


@pytest.fixture(scope="module")
def four(tmp_path_factory):
    """The path of a table of the real nodules that have four annotations."""
    path = tmp_path_factory.mktemp("four") / "nodules.csv"
    nodules = read_table(real_tables()["nodules"], "nodules")
    write_table(nodules[nodules["num_annotations"] == 4], path, "nodules")
    return path


@pytest.fixture(scope="module")
def split_of_four(four):
    """The path of their table `splits`, with the seed 0."""
    path = four.with_name("splits.csv")
    run_split_patients(four, path, seed=0)
    return path


def random_nodules(numbers: list[int], seed: int) -> pd.DataFrame:
    """Return nodules with random strata; `numbers` says how many each patient has."""
    rng = np.random.default_rng(seed)
    patients = [f"P{k:03d}" for k, number in enumerate(numbers) for _ in range(number)]
    nodules = pd.DataFrame(
        {
            "diameter_mm": rng.uniform(3, 40, len(patients)),
            "malignancy_median": rng.integers(2, 11, len(patients)) / 2,
        }
    )
    strata = nodule_strata(nodules)
    return pd.DataFrame({"patient_id": patients, "strata": strata, "class": None})


def test_each_patient_of_lidc_idri_is_in_exactly_one_part(four, split_of_four):
    splits = read_table(split_of_four, "splits")
    nodules = read_table(four, "nodules")
    assert splits["patient_id"].is_unique
    assert set(splits["patient_id"]) == set(nodules["patient_id"])
    assert set(splits["part"]) == {"test", *(f"fold{k}" for k in range(5))}
    assert splits.set_index("patient_id")["num_samples"].to_dict() == (
        nodules["patient_id"].value_counts().to_dict()
    )


def test_the_parts_of_lidc_idri_are_balanced_in_size_diameter_and_malignancy(four, split_of_four):
    splits = read_table(split_of_four, "splits")
    nodules = read_table(four, "nodules")
    parts = nodules.merge(splits, on="patient_id").groupby("part")
    shares = parts.size() / len(nodules)
    assert shares["test"] == pytest.approx(0.2, abs=0.005)
    # Five folds share the other 80 %.
    assert shares.drop("test").to_numpy() == pytest.approx(0.16, abs=0.005)
    for column in ("diameter_mm", "malignancy_median"):
        assert np.ptp(parts[column].mean()) < 0.1 * nodules[column].mean()
    lowest_tercile_mm = nodules["diameter_mm"].quantile(1 / 3)
    share_small = parts["diameter_mm"].agg(lambda mm: (mm <= lowest_tercile_mm).mean())
    assert share_small.to_numpy() == pytest.approx(1 / 3, abs=0.02)


def test_patients_with_two_scans_are_in_one_part(tmp_path):
    # Twelve series with one nodule each, of six patients.
    num_annotations = ((4,),) * 12
    patients = [f"PATIENT-{k // 2:04d}" for k in range(12)]
    tables = make_tables(tmp_path, num_annotations, patients)
    splits = run_split_patients(
        tables["nodules"], tmp_path / "splits.csv", test_fraction=0.25, num_folds=3
    )
    assert len(splits) == 6
    assert set(splits["num_samples"]) == {2}


@settings(deadline=None, max_examples=60)
@given(
    st.lists(st.integers(1, 9), min_size=7, max_size=40),
    st.integers(1, 6),
    st.sampled_from([0.0, 0.1, 0.25, 0.5]),
    st.integers(0, 10**6),
)
def test_every_part_holds_a_patient_and_every_patient_is_in_one(numbers, folds, fraction, seed):
    counts = count_strata(random_nodules(numbers, seed))
    shares = part_shares(fraction, folds)
    parts = assign_parts(counts, shares, seed)
    assert set(parts) == set(counts.index)
    assert set(parts.values()) == set(shares)
    assert sum(shares.values()) == pytest.approx(1)
    assert ("test" in shares) == (fraction > 0)


def test_the_seed_alone_changes_the_split(tmp_path, four, split_of_four):
    first = read_table(split_of_four, "splits")
    assert split_of_four.read_bytes() == bytes_of(four, tmp_path / "b.csv", seed=0)
    other = run_split_patients(four, tmp_path / "c.csv", seed=1)
    num_moved_patients = (first["part"] != other["part"]).sum()
    assert num_moved_patients > 100


def bytes_of(nodules, out, seed) -> bytes:
    """Split the nodules with a seed, and return the bytes of the table."""
    run_split_patients(nodules, out, seed=seed)
    return out.read_bytes()


def test_order_of_rows_changes_nothing(tmp_path, four, split_of_four):
    nodules = read_table(four, "nodules")
    shuffled = nodules.sample(frac=1, random_state=3)
    write_table(shuffled, tmp_path / "shuffled.csv", "nodules")
    same = run_split_patients(tmp_path / "shuffled.csv", tmp_path / "b.csv")
    pd.testing.assert_frame_equal(read_table(split_of_four, "splits"), same)


def test_published_folds_are_kept_and_must_be_as_many_as_the_studys():
    samples = pd.DataFrame({"patient_id": list("abcd"), "class": None})
    samples["published_part"] = ["fold0", "fold1", "test", "testing"]
    fixed = published_parts(samples, num_folds=2)
    # "testing" is no name of a part here, so d is left to be assigned.
    assert fixed == {"a": "fold0", "b": "fold1", "c": "test"}
    with pytest.raises(InputError, match="folds, fold0, fold1"):
        published_parts(samples, num_folds=5)


def test_as_many_patients_as_folds_leave_no_test_set(tmp_path, caplog):
    caplog.set_level("INFO")
    # Five series, each with one nodule of four annotations.
    tables = make_tables(tmp_path, sizes=((4,),) * 5, patients=list("abcde"))
    splits = run_split_patients(tables["nodules"], tmp_path / "splits.csv")
    assert sorted(splits["part"]) == [f"fold{k}" for k in range(5)]
    assert "no test set: only 5 patients for 5 folds" in caplog.text


def test_too_few_patients_say_how_many_are_needed(tmp_path):
    tables = default_tables()
    with pytest.raises(InputError, match=r"3 patients.*at least 5 patients"):
        run_split_patients(tables["nodules"], tmp_path / "splits.csv")
    assert not (tmp_path / "splits.csv").exists()


@pytest.mark.parametrize(
    ("key", "value"), [("test_fraction", 1.0), ("test_fraction", -0.1), ("num_folds", 0)]
)
def test_an_impossible_test_fraction_or_number_of_folds_is_refused(key, value):
    with pytest.raises(InputError, match=f"{value} at {key}"):
        SplitConfig(**{key: value})


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ([1.0, 2.0, 3.0, None], ["up_to_2", "up_to_2", "above_2", ""]),
        # Nothing is above the median here, so the median itself goes to the upper site.
        ([1.0, 2.0, 2.0, 2.0], ["below_2", "from_2", "from_2", "from_2"]),
        (["GE", "GE", None, "Philips"], ["GE", "GE", "", "Philips"]),
    ],
)
def test_sites_are_a_covariates_names_or_its_numbers_cut_at_the_median(tmp_path, values, expected):
    samples = [
        ListedSample(name, name, covariates={"thickness": value})
        for name, value in zip("abcd", values, strict=True)
    ]
    write_listing(samples, tmp_path / "samples.parquet")
    config = SplitConfig(num_folds=2, site="thickness")
    split_patients(
        samples=tmp_path / "samples.parquet", out_splits=tmp_path / "splits.csv", config=config
    )
    assert read_table(tmp_path / "splits.csv", "splits")["site"].fillna("").tolist() == expected


def test_a_constant_covariate_is_refused_as_the_site():
    with pytest.raises(InputError, match="all samples have the same thickness"):
        patient_sites(pd.Series([1.0, 1.0], name="thickness"), ["a", "b"])


def test_unrated_nodules_are_stratified_by_diameter_alone():
    nodules = pd.DataFrame({"diameter_mm": [4.0, 5.0, 6.0], "malignancy_median": np.nan})
    assert nodule_strata(nodules) == ["diameter1", "diameter2", "diameter3"]


def split_with_new_key(folder) -> pd.DataFrame:
    """Split 100 private patients; return the table `splits`, indexed by their original IDs."""
    private = [ListedSample(f"s{k}", f"hospital-{k}", {}, is_private=True) for k in range(100)]
    listed, names = pseudonymize(private, Pseudonyms(folder / "key"))
    write_listing(listed, folder / "samples.parquet")
    out = folder / "splits.csv"
    split_patients(samples=folder / "samples.parquet", out_splits=out, config=SplitConfig())
    assert "hospital" not in out.read_text()
    return pd.DataFrame(names).merge(read_table(out, "splits")).set_index("original_patient_id")


def test_the_split_does_not_depend_on_the_key_for_pseudonyms(tmp_path):
    first = split_with_new_key(tmp_path / "first")
    second = split_with_new_key(tmp_path / "second")
    assert set(first["patient_id"]).isdisjoint(second["patient_id"])
    assert len(first) == 100
    assert first["part"].to_dict() == second["part"].to_dict()
