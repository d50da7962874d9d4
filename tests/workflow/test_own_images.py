"""Studies of your own folders. tests/whole_runs has a whole run of one."""

import numpy as np
import pytest
from image_folders import write
from needs import ROOT, require
from own_folders import (
    ANN_WIDTH_VOX,
    RESULTS,
    assert_report_hides_paths_and_ids,
    folder_per_class,
    make_case,
    series_with_segmentations,
    table_of_two_readers,
)
from workflow_copy import (
    FEW_STEPS,
    QUICK,
    call_steps,
    change,
    experiment_file,
    failed_logs,
    quorum,
)

from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml
from quorum.data.samples.shards import open_shards
from quorum.jobs.study import Study


def report_on(project, folder):
    """Call the steps of `quorum train --data` with short trainings; return the results' folder."""
    change(project / "config/folder.yaml", QUICK | {"plan_shards": {"num_shards": 2}})
    change(experiment_file(project, "classes"), FEW_STEPS)
    call_steps(project, "--data", folder, with_report=True)
    return project / RESULTS


def trained_experiments(results) -> set[str]:
    return {path.parent.parent.name for path in results.glob("train_model/*/*/model.pt")}


def make_samples(project, folder):
    """Run the target `samples` on a folder, in two shards."""
    flags = ("--data", folder, "--config", "plan_shards={num_shards: 2}")
    result = quorum(project, "train", "samples", *flags)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)


def count_segmented_voxels(shards) -> int:
    """Return how many voxels of all samples any reader has segmented."""
    samples = open_shards(shards)
    num_voxels = sum(np.count_nonzero(samples.readers(index)) for index in range(len(samples)))
    samples.close()
    return num_voxels


def test_the_study_full_trains_both_masks_and_classes_with_its_budget(tmp_path):
    table_of_two_readers(tmp_path)
    full = load_yaml(ROOT / "config/studies/full.yaml")
    study = Study.from_config(full | {"source": {"kind": "folder", "root": str(tmp_path)}})
    budgets = {experiment.name: experiment.settings.budget for experiment in study.experiments()}
    assert budgets == dict.fromkeys(("unet", "classes"), full["train_model"]["budget"])


@pytest.mark.slow
def test_dicom_series_with_segmentations_get_a_report_without_their_ids(project, tmp_path):
    series_with_segmentations(tmp_path / "mine")
    results = report_on(project, tmp_path / "mine")
    assert trained_experiments(results) == {"unet"}
    assert len(read_table(results / "check_samples/samples.csv", "samples")) == 8
    assert_report_hides_paths_and_ids(results, private_folder=tmp_path)
    # One series lacks a slice.
    assert "were interpolated" in (results / "write_report/data.html").read_text()


@pytest.mark.slow
def test_png_files_in_a_folder_per_class_train_a_segmenter_and_a_classifier(project, tmp_path):
    folder_per_class(tmp_path / "mine")
    results = report_on(project, tmp_path / "mine")
    assert trained_experiments(results) == {"unet", "classes"}
    assert len(read_table(results / "check_samples/samples.csv", "samples")) == 12
    assert_report_hides_paths_and_ids(results, private_folder=tmp_path)


@pytest.mark.slow
def test_a_corrected_mask_remakes_its_own_shard_and_no_other(project, tmp_path):
    table_of_two_readers(tmp_path / "mine")
    make_samples(project, tmp_path / "mine")
    shards = sorted((project / RESULTS / "make_samples").glob("*.h5"))
    contents_before = [shard.read_bytes() for shard in shards]
    voxels_before = count_segmented_voxels(shards)

    _, wider_mask = make_case(0, width=ANN_WIDTH_VOX + 4)
    write(tmp_path / "mine" / "0_ann.nii.gz", wider_mask)
    make_samples(project, tmp_path / "mine")
    logs = sorted((project / RESULTS / "logs" / "make_samples").glob("*.log"))
    are_restored = ["restored" in log.read_text() for log in logs]
    assert sorted(are_restored) == [False, True]
    assert [shard.read_bytes() in contents_before for shard in shards] == are_restored
    assert count_segmented_voxels(shards) > voxels_before


@pytest.mark.release
def test_five_cases_compare_the_network_with_nnunet(project, tmp_path):
    require((ROOT / ".venv-nnunet/.installed").is_file(), "nnU-Net: run `make env-nnunet`")
    (project / ".venv-nnunet").symlink_to(ROOT / ".venv-nnunet")
    for number in range(5):
        for name, values in zip(("images", "masks"), make_case(number), strict=True):
            write(tmp_path / "mine" / name / f"{number}.nii.gz", values)
    small = {"train_model": FEW_STEPS, "train_nnunet": {"epochs": 1, "iterations_per_epoch": 2}}
    small |= {"predict_samples": {"flips": False}}
    change(project / "config/folder.yaml", small | {"run_folds": [0]})
    argv = ("train", "--data", tmp_path / "mine", "--cores", "2")
    result = quorum(project, *argv, "--config", "train_nnunet={schedules: [small]}")
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    results = project / "results/studies/mine"
    # Each case is a fold of its own, and none is left for a test set.
    assert set(read_table(results / "split_patients/splits.csv", "splits")["part"]) == {
        f"fold{number}" for number in range(5)
    }
    pairs = read_table(results / "compare_experiments/pairs.csv", "pairs")
    compared = pairs[["experiment_a", "experiment_b"]].drop_duplicates().to_numpy().tolist()
    assert compared == [["nnunet_small", "unet"]]
    assert "nnunet_small − " in (results / "write_report/models.html").read_text()
