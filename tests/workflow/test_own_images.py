"""Folders of your own images, from `make run DATA=...` to the report."""

import numpy as np
import pytest
import yaml
from dicom_factory import write_series
from image_folders import make_seg, write
from needs import ROOT, require
from workflow_copy import (
    FEW_STEPS,
    ON_SIMULATED_GPU,
    TINY,
    assert_trained_on_gpu,
    change,
    failed_logs,
    quorum,
)

from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml
from quorum.jobs.study import Study
from quorum.samples.shards import open_shards

SHAPE = (8, 40, 36)
# The widths of the two readers' masks. Bob's is inside Ann's.
ANN_WIDTH_VOX = 12
BOB_WIDTH_VOX = 9
# The start of every DICOM series' UID and patient ID.
HOSPITAL_ID_PREFIX = "1.2.826.77"
# Named after the folder of images, "mine".
RESULTS = "results/studies/mine"


def make_case(number: int, width: int = ANN_WIDTH_VOX) -> tuple[np.ndarray, np.ndarray]:
    """Return a noisy CT with a bright box, and the box's mask."""
    mask = np.zeros(SHAPE, np.uint8)
    mask[2:6, 10:22, 10 : 10 + width] = 1
    noise = np.random.default_rng(number).normal(0, 20, SHAPE)
    return (mask * 300.0 + noise - 800).astype(np.int16), mask


def table_of_two_readers(root):
    """Write eight CTs with two readers' masks, and the images.csv that lists them."""
    rows = ["image,patient,mask_ann,mask_bob,class,age"]
    for number in range(8):
        image, mask = make_case(number)
        write(root / f"{number}.nii.gz", image)
        write(root / f"{number}_ann.nii.gz", mask)
        _, narrow_mask = make_case(number, width=BOB_WIDTH_VOX)
        write(root / f"{number}_bob.nii.gz", narrow_mask)
        names = f"{number}.nii.gz,p{number},{number}_ann.nii.gz,{number}_bob.nii.gz"
        rows.append(f"{names},{('cyst', 'solid')[number % 2]},{40 + number}")
    (root / "images.csv").write_text("\n".join(rows))


def series_with_segmentations(root):
    """Write eight DICOM series with a SEG each. The last one lacks a slice."""
    for number in range(8):
        uid = f"{HOSPITAL_ID_PREFIX}.{number + 1}"
        tags = {"SeriesInstanceUID": uid, "PatientID": uid, "FrameOfReferenceUID": "1.2.4"}
        image, mask = make_case(number)
        paths = write_series(root / uid, range(0, 24, 3), image, **tags)
        make_seg(paths, mask, f"1.2.5.{number}").save_as(root / f"{number}.dcm")
    paths[-2].unlink()


def folder_per_class(root):
    """Write twelve PNG files with their masks, into the folders of two classes."""
    for number in range(12):
        image, mask = make_case(number)
        name = root / ("benign", "malignant")[number % 2] / f"{number}"
        # A slice through the box, with its HU scaled to grey values.
        write(name.with_name(f"{number}.png"), (image[3] + 900) / 4)
        write(name.with_name(f"{number}_mask.png"), mask[3] * 255)


def train_briefly(project, folder, *flags) -> str:
    """Run `quorum train --data` for a few steps, check that it succeeds, and return its output."""
    small = yaml.safe_load(TINY) | {"train_model": FEW_STEPS}
    change(project / "config" / "config.yaml", small)
    change(project / "config/folder.yaml", {"train_model": FEW_STEPS})
    change(project / "config" / "experiments/classification/classes.yaml", FEW_STEPS)
    result = quorum(project, "train", "--data", folder, "--cores", "2", *flags, **ON_SIMULATED_GPU)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    return result.stdout


def assert_trained(results, experiments: set[str]):
    """Check that exactly these experiments were planned, and that training used the GPU."""
    assert {path.stem for path in (results / "plan_experiment").glob("*.yaml")} == experiments
    assert_trained_on_gpu(results)


def assert_all_cases_used(results, output: str, num_cases: int):
    assert len(read_table(results / "check_samples/samples.csv", "samples")) == num_cases
    assert f"{num_cases} of {num_cases} cases used" in output
    assert f"cases: {num_cases} (" in output, "the folder's description"


def assert_report_written(results, output: str):
    """Check that the output ends with a result, and that the report suggests the full training."""
    assert f"{RESULTS}/write_report/index.html" in output
    assert output.splitlines()[-1].startswith("result: ")
    assert "--study full" in (results / "write_report/index.html").read_text()


def assert_report_hides_paths_and_ids(results, private_folder):
    secrets = [str(private_folder).encode(), HOSPITAL_ID_PREFIX.encode()]
    for path in (path for path in (results / "write_report").rglob("*") if path.is_file()):
        assert not [secret for secret in secrets if secret in path.read_bytes()], path


def notices(results, output: str) -> set[str]:
    """Return what the user is told about: pseudonyms, a repaired case, or a gap between slices."""
    is_told = {
        "pseudonyms": f"who is who: {RESULTS}/list_samples/names.csv" in output,
        "repair": "1 used after repairs: see" in output,
        "gap": "left uncovered" in (results / "write_report/data.html").read_text(),
    }
    return {topic for topic in is_told if is_told[topic]}


def count_segmented_voxels(shards) -> int:
    """Return how many voxels of all samples any reader has segmented."""
    samples = open_shards(shards)
    num_voxels = sum(np.count_nonzero(samples.readers(index)) for index in range(len(samples)))
    samples.close()
    return num_voxels


def dice_between_readers(results) -> list[float]:
    """Return the Dice of the first two readers, for each case of fold 0 that has two."""
    scores = read_table(results / "score_predictions/unet/fold0_seed0.csv", "scores")
    is_between_readers = (scores["subject"] == "reader1") & (scores["reference"] == "reader2")
    return scores.loc[is_between_readers, "dice"].tolist()


@pytest.mark.slow
def test_a_table_of_volumes_with_two_readers_runs_to_the_report(project, tmp_path):
    table_of_two_readers(tmp_path / "mine")
    output = train_briefly(project, tmp_path / "mine")
    results = project / RESULTS
    assert_trained(results, experiments={"unet", "classes"})
    assert_all_cases_used(results, output, num_cases=8)
    assert_report_written(results, output)
    assert_report_hides_paths_and_ids(results, private_folder=tmp_path)
    assert notices(results, output) == set()
    dice = 2 * BOB_WIDTH_VOX / (ANN_WIDTH_VOX + BOB_WIDTH_VOX)
    assert np.unique(dice_between_readers(results)) == pytest.approx([dice])


def test_the_study_full_trains_both_masks_and_classes_for_its_many_steps(tmp_path):
    table_of_two_readers(tmp_path)
    full = load_yaml(ROOT / "config/studies/full.yaml")
    study = Study.from_config(full | {"source": {"kind": "folder", "root": str(tmp_path)}})
    num_steps = {each.name: each.settings.max_steps for each in study.experiments()}
    assert num_steps == dict.fromkeys(("unet", "classes"), full["train_model"]["max_steps"])


@pytest.mark.slow
def test_dicom_series_with_segmentations_run_to_the_report(project, tmp_path):
    series_with_segmentations(tmp_path / "mine")
    output = train_briefly(project, tmp_path / "mine")
    results = project / RESULTS
    assert_trained(results, experiments={"unet"})
    assert_all_cases_used(results, output, num_cases=8)
    assert_report_written(results, output)
    assert_report_hides_paths_and_ids(results, private_folder=tmp_path)
    # DICOM's patient IDs are replaced, and one series lacks a slice.
    assert notices(results, output) == {"pseudonyms", "repair", "gap"}
    assert dice_between_readers(results) == [], "there is only one reader"


@pytest.mark.slow
def test_png_files_in_a_folder_per_class_run_to_the_report(project, tmp_path):
    folder_per_class(tmp_path / "mine")
    output = train_briefly(project, tmp_path / "mine")
    results = project / RESULTS
    assert_trained(results, experiments={"unet", "classes"})
    assert_all_cases_used(results, output, num_cases=12)
    assert_report_written(results, output)
    assert_report_hides_paths_and_ids(results, private_folder=tmp_path)
    assert notices(results, output) == set()
    assert dice_between_readers(results) == [], "there is only one reader"


@pytest.mark.slow
def test_a_corrected_mask_remakes_its_own_shard_and_no_other(project, tmp_path):
    table_of_two_readers(tmp_path / "mine")
    train_briefly(project, tmp_path / "mine", "samples")
    shards = sorted((project / RESULTS / "make_samples").glob("*.h5"))
    times_before = [shard.stat().st_mtime_ns for shard in shards]
    voxels_before = count_segmented_voxels(shards)

    _, wider_mask = make_case(0, width=ANN_WIDTH_VOX + 4)
    write(tmp_path / "mine" / "0_ann.nii.gz", wider_mask)
    train_briefly(project, tmp_path / "mine", "samples")
    times_after = [shard.stat().st_mtime_ns for shard in shards]
    assert sorted(np.not_equal(times_before, times_after)) == [False, True]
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
    change(project / "config" / "config.yaml", small)
    change(project / "config/folder.yaml", {"train_model": FEW_STEPS})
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
    assert compared == [["unet", "nnunet_small"]]
    assert "unet − nnunet_small" in (results / "write_report/models.html").read_text()
