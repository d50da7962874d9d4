"""The benchmark: its frozen split, what entrants get, and the verdict on their masks."""

import json
import shutil

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
import yaml
from benchmark_readers import readers_table
from failing_disk import assert_survives_failing_writes
from shard_factory import make_shard
from workflow_copy import failed_logs, reuse_annotations, snakemake

from quorum.cli.export_benchmark import export_benchmark
from quorum.cli.score_benchmark import score_benchmark
from quorum.config.samples import SamplesConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from quorum.data.samples.shards import open_shards
from quorum.learning.baselines.nnunet_data import DATASET_NAME
from quorum.results.evaluation.benchmark import (
    LIDC_BENCHMARK,
    Benchmark,
    nodules_digest,
    read_patient_ids,
)

pytestmark = pytest.mark.integration

SHAPE = (20, 24, 28)
NUM_TRAINING = 2
# Two per patient, and a verdict needs 20 patients.
NUM_TEST = 40
# Between the synthetic nodules and the lung around them.
THRESHOLD_HU = -450
READERS_TABLE = LIDC_BENCHMARK.with_name("lidc_v1_readers.csv")


@pytest.fixture
def entry(exported, tmp_path):
    """A copy of the exported benchmark that may be changed."""
    return shutil.copytree(exported, tmp_path, dirs_exist_ok=True)


@pytest.fixture(scope="module")
def exported(tmp_path_factory):
    """A small benchmark, exported; and in `masks`, its test images above a threshold."""
    folder = tmp_path_factory.mktemp("benchmark")
    shard = make_shard(folder / "shard.h5", NUM_TRAINING + NUM_TEST, shape=SHAPE, data_kind="scan")
    nodules = open_shards([shard]).table()[["sample_id", "patient_id"]]
    nodules = nodules.assign(part=[f"fold{k}" for k in range(NUM_TRAINING)] + ["test"] * NUM_TEST)
    write_table(nodules, folder / "tiny.csv", "benchmark_nodules")
    settings = {
        "nodules_sha256": nodules_digest(nodules),
        "shape_vox": list(SHAPE),
        "spacing_mm": 1,
        "test": {"margin_dice": 0.03, "margin_volume": 0.04, "resamples": 2000, "seed": 0},
    }
    (folder / "tiny.yaml").write_text(yaml.safe_dump(settings))
    (folder / "seen.csv").write_text("patient_id\nTEST-0000\n")
    export_benchmark(shards=[shard], out_folder=folder / "raw", benchmark=folder / "tiny.yaml")
    segment(folder, lambda image: image > THRESHOLD_HU)
    return folder


@pytest.fixture(scope="module")
def scored(exported, tmp_path_factory):
    """A copy of the exported benchmark whose masks have been scored."""
    folder = shutil.copytree(exported, tmp_path_factory.mktemp("scored"), dirs_exist_ok=True)
    score(folder)
    return folder


def segment(folder, model):
    """Write a mask of each exported test image; `model` maps a SimpleITK image to its mask.

    Like a stranger's entry to the benchmark, it uses nothing of Quorum.
    """
    (folder / "masks").mkdir(exist_ok=True)
    for path in (folder / "raw" / DATASET_NAME / "imagesTs").iterdir():
        mask = model(sitk.ReadImage(path))
        sitk.WriteImage(mask, folder / "masks" / path.name.replace("_0000.nii", ".nii"))


def score(folder, **flags) -> pd.DataFrame:
    """Score the masks in a folder, and return the table `benchmark_verdict` by endpoint."""
    score_benchmark(
        masks=folder / "masks",
        trained_on=folder / "seen.csv",
        shards=[folder / "shard.h5"],
        out_folder=folder / "out",
        benchmark=folder / "tiny.yaml",
        **flags,
    )
    return verdict_of(folder)


def keep_two_test_nodules(folder):
    """Shorten the scoring, where a test needs no verdict."""
    make_shard(folder / "shard.h5", NUM_TRAINING + 2, shape=SHAPE, data_kind="scan")


def verdict_of(folder) -> pd.DataFrame:
    return read_table(folder / "out/verdict.csv", "benchmark_verdict").set_index("endpoint")


def test_entrants_get_no_mask_of_a_test_nodule(entry):
    dataset = entry / "raw" / DATASET_NAME
    counts = {path.name: len(list(path.iterdir())) for path in dataset.iterdir() if path.is_dir()}
    assert counts == {
        "imagesTr": NUM_TRAINING,
        "labelsTr": NUM_TRAINING,
        "readersTr": NUM_TRAINING,
        "imagesTs": NUM_TEST,
    }


def test_entrants_get_the_readers_masks_of_a_training_nodule(entry):
    dataset = entry / "raw" / DATASET_NAME
    samples = open_shards([entry / "shard.h5"])
    readers = sitk.ReadImage(dataset / "readersTr" / f"{samples.sample_id[0]}.nii.gz")
    assert np.array_equal(sitk.GetArrayFromImage(readers), samples.readers(0)[0])


def test_a_cube_that_reaches_beyond_its_scan_keeps_its_size(entry):
    shard = make_shard(
        entry / "ends.h5", NUM_TRAINING, shape=SHAPE, data_kind="scan", uncovered_slices=2
    )
    export_benchmark(shards=[shard], out_folder=entry / "ends", benchmark=entry / "tiny.yaml")
    for path in (entry / "ends" / DATASET_NAME).glob("*Tr/*"):
        assert sitk.ReadImage(path).GetSize() == SHAPE[::-1]
    labels = sitk.ReadImage(min((entry / "ends" / DATASET_NAME / "labelsTr").iterdir()))
    is_ignored = sitk.GetArrayFromImage(labels) == 2
    assert is_ignored[:2].all()
    assert not is_ignored[2:-2].any()


def test_nnunet_gets_the_benchmarks_folds(entry):
    first, second = open_shards([entry / "shard.h5"]).sample_id[:NUM_TRAINING]
    splits = json.loads((entry / "raw/splits_final.json").read_text())
    assert splits == [{"train": [second], "val": [first]}, {"train": [first], "val": [second]}]


def test_non_inferiority_is_shown_for_good_masks_but_not_for_empty_ones(scored, entry):
    verdict = verdict_of(scored)
    assert set(verdict["verdict"]) == {"not_inferior"}
    assert set(verdict["num_samples"]) == {NUM_TEST}
    summary = read_table(scored / "out/summary.csv", "benchmark_summary")
    dice = summary.set_index(["measure", "reference", "side"]).sort_index().loc["dice", "others"]
    # The summary's Dice against the other readers agrees with the verdict's.
    assert dice.loc["reader", "value"] == pytest.approx(verdict.loc["others", "reader"])
    assert dice.loc["model", "low"] < verdict.loc["others", "model"] < dice.loc["model", "high"]

    segment(entry, lambda image: image > 3000)  # no voxel is that dense
    empty = score(entry)
    assert set(empty["verdict"]) == {"inferior"}
    assert empty.loc["others", "model"] == 0
    assert empty["reader"].equals(verdict["reader"])


def test_masks_may_be_stored_with_flipped_axes_or_uncompressed(scored, entry):
    segment(entry, lambda image: sitk.DICOMOrient(image > THRESHOLD_HU, "RAS"))
    path = next((entry / "masks").iterdir())
    sitk.WriteImage(sitk.ReadImage(path), path.with_suffix(""))  # .nii.gz becomes .nii
    path.unlink()
    pd.testing.assert_frame_equal(score(entry), verdict_of(scored))


def test_lidcs_patients_are_recognised_under_the_names_of_its_copies(tmp_path):
    series_of_0001 = "1.3.6.1.4.1.14519.5.2.1.6279.6001.179049373636438705059720603192"
    names = [f"subset3/{series_of_0001}.mhd", "lidc_idri_0002_R_1.nii.gz", "LIDC-12", "100206"]
    path = tmp_path / "patients.csv"
    path.write_text("\n".join(["patient_id", *names]))
    assert read_patient_ids(path, Benchmark.read(LIDC_BENCHMARK).nodules) == {
        "LIDC-IDRI-0001",
        "LIDC-IDRI-0002",
        "LIDC-IDRI-0012",
        "100206",
    }


def test_a_patient_id_that_might_be_one_of_lidcs_is_refused(tmp_path):
    path = tmp_path / "patients.csv"
    path.write_text("patient_id\n0001\n")
    with pytest.raises(InputError, match="may or may not be one of LIDC-IDRI's"):
        read_patient_ids(path, Benchmark.read(LIDC_BENCHMARK).nodules)


def test_an_empty_list_of_patients_is_refused(entry):
    (entry / "seen.csv").write_text("patient_id\n")
    with pytest.raises(InputError, match="lists no patient"):
        score(entry)


def test_unknown_ids_count_as_unseen_only_once_the_user_confirms_it(entry):
    (entry / "seen.csv").write_text("patient_id\nTEST-0000\ncase_17\n")
    verdict = score(entry).loc["others"]
    assert verdict["verdict"] == "none"
    assert pd.isna(verdict["num_seen_patients"])
    keep_two_test_nodules(entry)
    assert score(entry, other_collections=True).loc["others", "num_seen_patients"] == 0


def test_a_model_that_saw_test_patients_is_flagged_by_their_ids_or_exported_files(entry):
    last_sample_id = open_shards([entry / "shard.h5"]).sample_id[-1]
    (image,) = (entry / "raw" / DATASET_NAME / "imagesTs").glob(f"{last_sample_id}*")
    # TEST-0000 is the training patient. TEST-0003 is a test patient, and counts only once.
    (entry / "seen.csv").write_text(f"patient_id\nTEST-0000\nTEST-0003\nTEST-0003\n{image.name}\n")
    verdict = score(entry).loc["others"]
    assert (verdict["verdict"], verdict["num_seen_patients"]) == ("none", 2)
    assert "saw 2 of the test patients" in verdict["no_verdict_reason"]


@pytest.mark.parametrize(
    ("num_samples", "data_kind", "reason"),
    [
        (NUM_TRAINING + NUM_TEST - 1, "scan", "lack 1"),
        (NUM_TRAINING + NUM_TEST, "phantom", "phantom"),
    ],
)
def test_incomplete_or_phantom_samples_get_no_verdict(entry, num_samples, data_kind, reason):
    make_shard(entry / "shard.h5", num_samples, shape=SHAPE, data_kind=data_kind)
    verdict = score(entry).loc["others"]
    assert verdict["verdict"] == "none"
    assert reason in verdict["no_verdict_reason"]


def test_wrong_masks_and_grids_are_refused(entry):
    def shifted(image):
        image.SetOrigin(np.add(image.GetOrigin(), (0, 0, 1)))
        return image > THRESHOLD_HU

    segment(entry, shifted)
    with pytest.raises(InputError, match="has another grid"):
        score(entry)
    segment(entry, lambda image: image)
    with pytest.raises(InputError, match="other values than 0 and 1"):
        score(entry)
    segment(entry, lambda image: image > THRESHOLD_HU)
    min((entry / "masks").iterdir()).unlink()
    with pytest.raises(InputError, match="is missing"):
        score(entry)
    make_shard(entry / "shard.h5", num_samples=2, shape=(20, 20, 20))
    with pytest.raises(InputError, match="as in the benchmark tiny"):
        score(entry)
    assert not (entry / "out").exists()


def test_a_changed_split_is_refused(entry):
    table = entry / "tiny.csv"
    table.write_text(table.read_text().replace("fold0", "test", 1))
    with pytest.raises(InputError, match="the frozen one"):
        score(entry)


def test_the_split_lists_each_nodule_once_and_each_patient_in_one_part():
    nodules = Benchmark.read(LIDC_BENCHMARK).nodules
    # LIDC-IDRI has 897 nodules with four readers.
    assert len(nodules) == nodules["sample_id"].nunique() == 897
    assert nodules.groupby("patient_id")["part"].nunique().max() == 1


def test_the_benchmark_has_the_default_shape_of_samples():
    assert Benchmark.read(LIDC_BENCHMARK).settings.shape_vox == SamplesConfig().shape_vox


@pytest.mark.release
def test_the_study_lidc_has_the_frozen_split_and_the_readers_scores(project):
    results = project / "results/studies/lidc"
    reuse_annotations(results)
    target = "results/studies/lidc/split_patients/splits.csv"
    result = snakemake(project, "--cores", "2", target, "--configfile", "config/studies/lidc.yaml")
    assert result.returncode == 0, result.stdout + failed_logs(project)
    nodules = read_table(results / "select_nodules/nodules.csv", "nodules")
    nodules = nodules.merge(read_table(project / target, "splits"), on="patient_id")
    assert nodules_digest(nodules) == Benchmark.read(LIDC_BENCHMARK).settings.nodules_sha256

    computed = readers_table(results)
    pd.testing.assert_frame_equal(
        computed, pd.read_csv(READERS_TABLE), check_dtype=False, atol=1e-4
    )


def test_after_failing_writes_a_repeated_command_gives_the_usual_result(entry):
    keep_two_test_nodules(entry)
    shard = entry / "shard.h5"
    flags = {"shards": [shard], "benchmark": entry / "tiny.yaml", "out_folder": entry / "again"}
    assert_survives_failing_writes(lambda: export_benchmark(**flags), entry / "again")
    assert_survives_failing_writes(lambda: score(entry), entry / "out")
