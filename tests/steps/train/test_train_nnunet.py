"""train_nnunet: conversion of cubes or native images to nnU-Net's format, and back."""

import json
import shlex
import shutil
import stat
import subprocess
import sys
import time
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
from cut_out_factory import UID, block, make_inputs
from model_factory import make_cohort, make_images
from needs import require
from sample_steps import write_assignment

from quorum.config.evaluation import PredictionConfig
from quorum.config.nnunet import NnUNetConfig
from quorum.config.samples import SamplesConfig
from quorum.core.errors import InputError
from quorum.core.files import remove
from quorum.core.paths import PACKAGE, PROJECT
from quorum.core.tables import read_table, write_table
from quorum.data.samples.shards import open_shards
from quorum.images.geometry import Geometry
from quorum.jobs.params import format_flags
from quorum.jobs.stored_results import prepare_store
from quorum.jobs.study import Study
from quorum.learning.baselines.nnunet_data import LabelScheme, write_dataset
from quorum.learning.baselines.nnunet_inputs import (
    ImageWithGeometry,
    NativeInputs,
    NnunetCase,
    SampleInputs,
    resample_probability,
)
from quorum.learning.baselines.nnunet_runner import run_job
from quorum.learning.baselines.saved_nnunets import save_nnunets
from quorum.results.prediction.prediction_files import open_predictions
from scripts.samples.build_consensus import build_consensus
from scripts.samples.make_samples import make_samples
from scripts.train.train_nnunet import train_nnunet

pytestmark = pytest.mark.integration

NNUNET_PYTHON = PROJECT / ".venv-nnunet" / "bin" / "python"
# Replaces nnunet_job.py: predicts where the image is bright.
FAKE_NNUNET = """#!{python}
import json, sys
from pathlib import Path
import numpy as np
if sys.argv[1] == "-c":
    print("cpu", 0)
    sys.exit(0)
job = json.load(open(sys.argv[2]))
for path in Path(job["images"]).iterdir():
    is_bright = np.load(path)[:1] > {threshold}
    probabilities = is_bright.repeat({num_structures}, 0).astype(np.float16)
    np.save(Path(job["probabilities"], path.name), probabilities)
Path(job["probabilities"], "plan.json").write_text('{{"num_parameters": 7, "has_regions": true}}')
checkpoint = Path(job["results"], "checkpoint_final.pth")
job["did"] = "predicted" if checkpoint.exists() else "trained"
checkpoint.touch()
open({seen!r}, "w").write(json.dumps(job))
"""
# The job is killed while it writes a checkpoint.
TORN = """
import sys
from pathlib import Path
import nnunet_job
def tear(self, filename):
    Path(filename).write_text("half")
    raise SystemExit(7)
nnunet_job.nnUNetTrainer.save_checkpoint = tear
trainer = nnunet_job.NnunetTrainer.__new__(nnunet_job.NnunetTrainer)
trainer.save_checkpoint(sys.argv[1])
"""
# A checkpoint that would run a program when loaded.
EVIL = """
import os, sys, torch
from pathlib import Path
import nnunet_job
class Evil:
    def __reduce__(self):
        return os.mkdir, (sys.argv[2],)
torch.save({"current_epoch": Evil()}, sys.argv[1])
nnunet_job.refuse_code(Path(sys.argv[1]))
"""


@pytest.fixture
def nnunet():
    """nnU-Net's own environment."""
    require(NNUNET_PYTHON.is_file(), "nnU-Net: run `make env-nnunet`")


@pytest.fixture
def fake_nnunet(tmp_path):
    """A program instead of nnU-Net's Python, and the file where it stores its job."""
    return write_fake_nnunet(tmp_path, threshold=-400, num_structures=1)


def write_fake_nnunet(folder, **behaviour):
    """Write `FAKE_NNUNET` as a program; return its path, and the file in which it logs its job."""
    program = folder / "python"
    seen = folder / "seen.json"
    program.write_text(FAKE_NNUNET.format(python=sys.executable, seen=str(seen), **behaviour))
    program.chmod(program.stat().st_mode | stat.S_IXUSR)
    return program, seen


def run_arguments(folder, epochs=1):
    """Return the arguments of a run on fold 0 that don't depend on the cohort."""
    return {
        "fold": 0,
        "consensus": "majority",
        "crop_vox": (16, 32, 32),
        "nnunet": NnUNetConfig(epochs=epochs, iterations_per_epoch=2, batch_size=3),
        "folder": folder / "work",
        "out_predictions": folder / "p.h5",
        "out_record": folder / "record.json",
    }


def arguments_of(cohort, python, epochs=1):
    """Return the arguments of a run on a cohort's samples."""
    return run_arguments(cohort.folder, epochs) | {
        "splits": cohort.splits,
        "shards": cohort.shards,
        "python": python,
        "experiment": "nnunet_small",
        "num_folds": 5,
        "prediction": PredictionConfig(click_offsets_mm=(0, 4), flips=False),
    }


def command_of(arguments):
    """Return the command that a rule would run."""
    flags = shlex.split(format_flags(**arguments))
    return [sys.executable, PROJECT / "scripts/train/train_nnunet.py", *flags]


def test_structures_that_overlap_are_regions():
    """The sets are the voxels' patterns of bits: 1 is liver, 2 tumour, and 3 both."""
    apart = LabelScheme(["liver", "tumour"], {0, 1, 2})
    assert apart.labels == {0: 0, 1: 1, 2: 2}
    assert apart.describe() == {"labels": {"background": 0, "liver": 1, "tumour": 2, "ignore": 3}}
    nested = LabelScheme(["liver", "tumour"], {0, 1, 3})
    assert nested.labels == {0: 0, 1: 1, 2: 2, 3: 3}
    assert nested.describe() == {
        "labels": {"background": 0, "liver": [1, 3], "tumour": [2, 3], "ignore": 4},
        "regions_class_order": [1, 2],
    }


def test_the_data_set_holds_images_in_hu_and_labels_on_the_same_grid(tmp_path):
    cubes = open_shards(make_cohort(tmp_path, uncovered_slices=2).shards)
    indices = [0, 3]
    write_dataset(tmp_path / "raw", SampleInputs(cubes, "majority"), indices)
    folder = next((tmp_path / "raw").iterdir())
    described = json.loads((folder / "dataset.json").read_text())
    assert described["labels"] == {"background": 0, "nodule": 1, "ignore": 2}
    assert described["numTraining"] == len(list((folder / "imagesTr").iterdir())) == 2
    name = str(cubes.sample_id[3])
    image = sitk.ReadImage(str(folder / "imagesTr" / f"{name}_0000.nii.gz"))
    labels = sitk.ReadImage(str(folder / "labelsTr" / f"{name}.nii.gz"))
    # The uncovered slices are cut off, and the others stay in their place.
    np.testing.assert_array_equal(sitk.GetArrayFromImage(image), cubes.image(3)[0, 2:-2])
    np.testing.assert_allclose(image.GetOrigin(), cubes.origin_lps_mm[3] + (0, 0, 2))
    assert image.GetSpacing() == labels.GetSpacing() == (1.0, 1.0, 1.0)
    consensus = cubes.consensus(3, "majority")[0, 2:-2]
    assert consensus.any()
    np.testing.assert_array_equal(sitk.GetArrayFromImage(labels), consensus)


def test_voxels_without_data_inside_an_image_are_to_be_ignored():
    placed = ImageWithGeometry(np.zeros((1, 1, 1, 3)), Geometry.regular((1, 1, 3), (1, 1, 1)))
    masks = np.array([[[[True, True, False]]]])
    example = NnunetCase(placed, masks, coverage=np.array([[[1, 0, 1]]]))
    assert LabelScheme(["nodule"], {0, 1}).label_map(example).tolist() == [[[1, 2, 0]]]


def test_nnunet_predicts_with_as_much_of_the_cube_as_keeps_the_click_in_the_middle(
    tmp_path, fake_nnunet, monkeypatch
):
    shapes = []

    def note_shapes(python, folder, training, images, **options):
        images = list(images)
        shapes.extend(image.geometry.shape for image in images)
        return run_job(python, folder, training, images, **options)

    monkeypatch.setattr("scripts.train.train_nnunet.run_job", note_shapes)
    program, _ = fake_nnunet
    train_nnunet(**arguments_of(make_cohort(tmp_path), program))
    with open_predictions(tmp_path / "p.h5") as file:
        boxes = file["inside_crop"][:].reshape(-1, 2, 3)
    cube_vox = np.array([20, 40, 40])
    off_center_vox = np.abs(boxes.mean(axis=1) - cube_vox / 2)
    assert off_center_vox.any()
    np.testing.assert_array_equal(shapes, cube_vox - 2 * off_center_vox)


def test_a_run_on_cubes_starts_the_right_job_and_writes_predictions_and_record(
    tmp_path, fake_nnunet
):
    cohort = make_cohort(tmp_path)
    program, seen = fake_nnunet
    train_nnunet(**arguments_of(cohort, program))
    job = json.loads(seen.read_text())
    # The job has the settings of `arguments_of`.
    assert (job["epochs"], job["iterations_per_epoch"], job["batch_size"]) == (1, 2, 3)
    assert job["flips"] is False
    with open_predictions(tmp_path / "p.h5") as file:
        assert file.attrs["experiment"] == "nnunet_small"
        assert file.attrs["data_kind"] == "phantom"
        assert_bright_voxels_are_predicted_in_each_crop(file, open_shards(cohort.shards))
        assert_no_sample_is_in_two_parts(job["split"], set(file["sample_id"].asstr()))
    record = json.loads((tmp_path / "record.json").read_text())
    assert record["is_small_budget"] is True
    assert record["num_parameters"] == 7, "as `FAKE_NNUNET` reports"
    assert not list((tmp_path / "work").iterdir())


@pytest.fixture
def saving_job(tmp_path, fake_nnunet):
    """Run the step as its rule does; return whether nnU-Net has `trained`, or only `predicted`."""
    cohort = make_cohort(tmp_path)
    program, seen = fake_nnunet
    results = tmp_path / "results"
    shards = [results / "make_samples" / shard.name for shard in cohort.shards]
    consensus_files = [results / "build_consensus" / shard.name for shard in shards]
    splits = results / "split_patients/splits.csv"
    for source, target in zip([cohort.splits, *cohort.shards], [splits, *shards], strict=True):
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, target)
    for shard, path in zip(shards, consensus_files, strict=True):
        build_consensus(shard=shard, consensus="majority", out_consensus=path)
    inputs = {"splits": splits, "shards": shards, "consensus_files": consensus_files}
    outputs = {
        "out_predictions": results / "train_nnunet/nnunet_small/fold0_seed0.h5",
        "out_record": results / "train_nnunet/nnunet_small/fold0_seed0.json",
        "saved_models": results / "saved_models",
    }

    def run(epochs=1, **changes):
        seen.unlink(missing_ok=True)
        remove(results / "train_nnunet")
        train_nnunet(**arguments_of(cohort, program, epochs) | inputs | outputs | changes)
        assert outputs["out_predictions"].is_file()
        return json.loads(seen.read_text())["did"] if seen.is_file() else "nothing"

    return run


def test_a_finished_model_is_trained_again_only_for_other_settings_or_by_force(
    tmp_path, saving_job, caplog
):
    assert saving_job() == "trained"
    assert saving_job() == "nothing"
    assert saving_job(prediction=PredictionConfig(click_offsets_mm=(0,))) == "predicted"
    assert saving_job(epochs=2) == "trained"
    assert "replacing a model of nnunet_small" in caplog.text
    assert saving_job() == "nothing"
    results = tmp_path / "results"
    prepare_store(results, due=(), forced=list(results.glob("train_nnunet/*/*")))
    assert saving_job() == "trained"
    assert saving_job() == "nothing"


def test_an_upgrade_keeps_a_run_whose_record_has_no_key(tmp_path, saving_job):
    saving_job()
    results = tmp_path / "results"
    shutil.rmtree(results / "saved_models")
    (path,) = results.glob("train_nnunet/*/*.json")
    record = json.loads(path.read_text())
    del record["key"]
    record["made_by"]["versions"]["quorum"] = "3.1.0"
    path.write_text(json.dumps(record))
    predictions = path.with_suffix(".h5").read_bytes()

    save_nnunets(results)
    assert saving_job() == "nothing"
    assert path.with_suffix(".h5").read_bytes() == predictions
    save_nnunets(results)
    assert len(list(results.glob("saved_models/*/fold0_seed0"))) == 1
    assert saving_job(consensus=1.0) == "trained"


def assert_bright_voxels_are_predicted_in_each_crop(file, cubes):
    """Check that the substitute's answers, the voxels above -400 HU, are put back in place."""
    num_samples, num_clicks = 4, 2
    assert file["probability"].shape == (num_samples, num_clicks, 20, 40, 40)
    for nodule, name in enumerate(file["sample_id"].asstr()):
        (image,) = cubes.image(cubes.index_of[name])
        for click in range(num_clicks):
            z0, y0, x0, z1, y1, x1 = file["inside_crop"][nodule, click]
            window = (slice(z0, z1), slice(y0, y1), slice(x0, x1))
            bright = file["probability"][nodule, click][window] > 0
            np.testing.assert_array_equal(bright, image[window] > -400)
            assert bright.any()


def assert_no_sample_is_in_two_parts(split, predicted: set[str]):
    assert not set(split["train"]) & set(split["val"])
    assert not predicted & set().union(*split.values())


def test_each_structure_of_a_whole_image_gets_its_prediction(tmp_path):
    cohort = make_images(tmp_path)
    # The background has 100, and the structures 160 or more.
    program, seen = write_fake_nnunet(tmp_path, threshold=130, num_structures=2)
    train_nnunet(**arguments_of(cohort, program) | {"crop_vox": None})
    is_bright = open_shards(cohort.shards).image(0)[0] > 130
    with open_predictions(tmp_path / "p.h5") as file:
        assert file["structure"].asstr()[:].tolist() == ["liver", "tumour"]
        np.testing.assert_array_equal(file["probability"][0], [is_bright, is_bright])
    assert json.loads(seen.read_text())["memory_gb"] == 1


def native_cohort(folder, direction=(1, 1), shape_vox=(40, 80, 80)):
    """Write cut-outs of a bright block for three patients; return train_nnunet's arguments.

    The nodules n1 to n3, in the folds 0 to 2, are copies of one. Its cut-out, with slices of 2 mm
    and pixels of 0.5 mm, contains a block of 7 slices, 15 rows and 11 columns with 50 HU in
    -800 HU, which all four readers drew. `direction` has the signs of the cut-out's x and y axes.
    """
    image_hu = np.full((24, 90, 100), -800)
    image_hu[9:16, 33:48, 45:56] = 50
    annotations = {str(reader): (UID, block()) for reader in range(1, 5)}
    inputs = make_inputs(folder, direction=direction, hu=image_hu, annotations=annotations)
    contours = folder / "annotations" / "contours.parquet"
    nodule = read_table(folder / "nodules.csv", "nodules")
    nodules = pd.concat(
        [nodule.assign(sample_id=f"n{number}", patient_id=f"P{number}") for number in (1, 2, 3)]
    )
    write_table(nodules, folder / "nodules.csv", "nodules")
    write_assignment(inputs["assignment"], nodules, contours)
    make_samples(**inputs | {"config": SamplesConfig(shape_vox=shape_vox)})
    splits = pd.DataFrame({"patient_id": ["P1", "P2", "P3"], "part": ["fold0", "fold1", "fold2"]})
    write_table(splits.assign(site=None, num_samples=1), folder / "splits.csv", "splits")
    return run_arguments(folder) | {
        "splits": folder / "splits.csv",
        "shards": [inputs["out_shard"]],
        "nodules": folder / "nodules.csv",
        "slices": [inputs["slices"]],
        "contours": contours,
        "root": folder,
        "experiment": "nnunet_native_small",
        "num_folds": 3,
        "prediction": PredictionConfig(click_offsets_mm=(0,)),
    }


@pytest.mark.parametrize("direction", [(1, 1), (-1, 1), (-1, -1)])
@pytest.mark.parametrize("consensus", ["majority", "staple", 1.0])
@pytest.mark.slow
def test_native_inputs_are_the_series_own_voxels(tmp_path, direction, consensus):
    arguments = native_cohort(tmp_path, direction)
    tables = {name: arguments[name] for name in ("nodules", "slices", "contours", "root")}
    example = NativeInputs(open_shards(arguments["shards"]), consensus, **tables).example(0)
    placed = example.volume
    assert placed.geometry.spacing_mm == (2.0, 0.5, 0.5)
    assert placed.image.shape == example.masks.shape == (1, *placed.geometry.shape)
    # Slices on both faces of the 40 mm cube belong to it; the cut-out is smaller in the plane.
    assert example.masks.shape[1] == 21
    assert np.count_nonzero(example.coverage) == 21 * 90 * 100
    # The block of `native_cohort`: its two values, its place and its size.
    np.testing.assert_array_equal(np.unique(placed.image), [-800, 50])
    np.testing.assert_array_equal(placed.image == 50, example.masks)
    assert example.masks.sum() == 7 * 15 * 11


def test_a_prediction_from_native_inputs_lies_on_the_cubes_grid(tmp_path, fake_nnunet):
    arguments = native_cohort(tmp_path)
    program, seen = fake_nnunet
    train_nnunet(**arguments, python=program)
    job = json.loads(seen.read_text())
    assert job["spacings_mm"] == [[2.0, 0.5, 0.5]]
    assert job["flips"] is True
    # The run on fold 0 predicts that fold's n1, and is validated on the next fold's n2.
    assert job["split"] == {"train": ["n3"], "val": ["n2"]}
    with open_predictions(tmp_path / "p.h5") as file:
        assert file.attrs["experiment"] == "nnunet_native_small"
        assert file["sample_id"].asstr()[:].tolist() == ["n1"]
        predicted = file["probability"][0, 0] >= 0.5
    wanted = open_shards(arguments["shards"]).readers(0) > 0
    dice = 2 * (predicted & wanted).sum() / (predicted.sum() + wanted.sum())
    assert dice > 0.9
    record = json.loads((tmp_path / "record.json").read_text())
    assert (record["inputs"], record["data_kind"]) == ("native", "cut_out")
    assert (record["flips"], record["is_small_budget"]) == (True, True)


def test_a_probability_is_resampled_linearly_to_its_place():
    native = Geometry.regular((9, 40, 40), (2.5, 0.5, 0.5))
    z_mm, y_mm, x_mm = np.ix_(*(axis.centers_mm for axis in native.axes))
    grid = Geometry.regular((8, 8, 8), (1, 1, 1), (4.0, 3.0, 6.0))
    resampled = resample_probability((z_mm + y_mm + x_mm) / 100, native, grid)
    # The probability is linear in the position, and the grid starts at z = 6, y = 3, x = 4 mm.
    z, y, x = np.indices(grid.shape)
    np.testing.assert_allclose(resampled, (z + 6 + y + 3 + x + 4) / 100)


def test_a_crop_thinner_than_a_slice_still_holds_one():
    """Slices are 10 mm apart. The crop runs from z = 13 to 16 mm, between two of them."""
    placed = ImageWithGeometry(
        np.zeros((1, 5, 9, 9), np.int16), Geometry.regular((5, 9, 9), (10, 1, 1))
    )
    crop = placed.crop(Geometry.regular((4, 4, 4), (1, 1, 1), (2.0, 2.0, 13.0)))
    assert crop.image.shape == (1, 1, 4, 4)
    assert crop.geometry.axes[0].centers_mm.tolist() == [10.0]


def test_native_inputs_without_their_tables_or_images_are_refused(tmp_path, fake_nnunet):
    program, _ = fake_nnunet
    arguments = native_cohort(tmp_path) | {"python": program}
    with pytest.raises(InputError, match="without --slices and --contours"):
        train_nnunet(**arguments | {"slices": None, "contours": None})

    # The table lists no slices.
    (slices_path,) = arguments["slices"]
    slices = read_table(slices_path, "series_slices")
    write_table(slices.iloc[:0], slices_path, "series_slices")
    with pytest.raises(InputError, match=r"n3 has no native images.*inputs: \[cubes\]"):
        train_nnunet(**arguments)

    # It lists them again, but their file is gone.
    write_table(slices, slices_path, "series_slices")
    (tmp_path / slices["path"].iloc[0]).unlink()
    with pytest.raises(InputError, match="can't be read"):
        train_nnunet(**arguments)

    nodules = read_table(arguments["nodules"], "nodules")
    write_table(nodules.iloc[:2], arguments["nodules"], "nodules")
    with pytest.raises(InputError, match="lacks the nodule n3"):
        train_nnunet(**arguments)


def study_with_native_inputs(source, schedules) -> Study:
    nnunet = {"schedules": schedules, "inputs": ["cubes", "native"]}
    return Study.from_config({"source": source, "train_nnunet": nnunet})


@pytest.mark.parametrize(("kind", "schedules"), [("phantom", ["small"]), ("idc", ["own"])])
def test_native_inputs_are_refused_if_the_dicom_files_are_deleted(kind, schedules):
    with pytest.raises(InputError, match="keep_dicom: true"):
        study_with_native_inputs({"kind": kind, "keep_dicom": False}, schedules)


@pytest.mark.parametrize(
    ("source", "schedules"),
    [
        ({"kind": "idc", "keep_dicom": True}, ["own"]),
        ({"kind": "local", "root": ".", "keep_dicom": False}, ["small"]),
        ({"kind": "idc", "keep_dicom": False}, []),
    ],
    ids=["kept", "local files are never deleted", "nnU-Net doesn't run"],
)
def test_native_inputs_are_accepted_if_the_dicom_files_stay_or_are_not_needed(source, schedules):
    variants = study_with_native_inputs(source, schedules).config.train_nnunet.variants()
    assert sum("native" in name for name in variants) == len(schedules)


def test_without_its_environment_nothing_is_begun(tmp_path):
    cohort = make_cohort(tmp_path)
    with pytest.raises(InputError, match="make env-nnunet"):
        train_nnunet(**arguments_of(cohort, tmp_path / "nowhere"))
    with pytest.raises(InputError, match="has no nnU-Net"):
        train_nnunet(**arguments_of(cohort, Path(sys.executable)))
    assert not (tmp_path / "work").exists()


@pytest.mark.skipif(sys.platform != "linux", reason="the kernel's own way to end a child")
@pytest.mark.slow
def test_nnunet_ends_with_the_job_that_started_it(tmp_path, fake_nnunet):
    cohort = make_cohort(tmp_path)
    program, seen = fake_nnunet
    # This program passes the check of its environment, writes its process id, and then waits.
    program.write_text(
        f'#!/bin/sh\n[ "$1" = -c ] && exec echo cpu 0\necho $$ > {seen}\nexec sleep 100\n'
    )
    job = subprocess.Popen(command_of(arguments_of(cohort, program)))
    try:
        wait_until(lambda: seen.is_file() and seen.read_text().endswith("\n"))
    finally:
        job.kill()
        job.wait(timeout=60)
    wait_until(lambda: has_ended(seen.read_text().strip()))


def has_ended(process_id: str) -> bool:
    """Return whether a process has ended, even if nobody has waited for it yet."""
    try:
        # Z is the state of a zombie.
        return "\tZ" in Path("/proc", process_id, "status").read_text()
    except FileNotFoundError, ProcessLookupError:
        return True


def wait_until(condition, limit_s: float = 60):
    """Wait for a condition; the timeout is far longer than needed."""
    deadline_s = time.monotonic() + limit_s
    while not condition():
        assert time.monotonic() < deadline_s
        time.sleep(0.1)


def test_when_nnunet_fails_nothing_is_written(tmp_path, fake_nnunet):
    cohort = make_cohort(tmp_path)
    program, _ = fake_nnunet
    # This program passes the check of its environment, and then fails.
    program.write_text('#!/bin/sh\n[ "$1" = -c ] && exec echo cpu 0\nexit 3\n')
    with pytest.raises(InputError, match="exited with status 3"):
        train_nnunet(**arguments_of(cohort, program))
    assert not (tmp_path / "p.h5").exists()
    assert not (tmp_path / "record.json").exists()


def killed_once(command, log: Path, is_moment) -> str:
    """Start a job, kill it as soon as `is_moment()` is true, and return its output."""
    with log.open("w") as stream:
        job = subprocess.Popen(command, stdout=stream, stderr=subprocess.STDOUT)
    try:
        wait_until(lambda: job.poll() is not None or is_moment(), limit_s=600)
    finally:
        job.kill()
        job.wait(timeout=60)
    return log.read_text()


@pytest.mark.release
@pytest.mark.usefixtures("nnunet")
def test_nnunet_itself_trains_resumes_and_predicts(tmp_path):
    """It is killed after its first checkpoint, and again while predicting. The third job ends."""
    command = command_of(arguments_of(make_cohort(tmp_path), NNUNET_PYTHON, epochs=3))
    log = tmp_path / "log.txt"
    first = killed_once(
        command, log, lambda: any((tmp_path / "work").rglob("checkpoint_latest.pth"))
    )
    assert "Epoch 0" in first
    assert "Epoch 2" not in first  # the last of the three
    # The log counts the predicted images, so this is a moment after training has ended.
    second = killed_once(command, log, lambda: "images: 1 of" in log.read_text())
    assert "Epoch 0" not in second
    assert "Epoch 2" in second
    assert "images: 1 of" in second
    assert not (tmp_path / "p.h5").exists()
    third = subprocess.run(command, capture_output=True, text=True)
    assert third.returncode == 0, third.stderr
    assert "Epoch" not in third.stdout + third.stderr
    with open_predictions(tmp_path / "p.h5") as file:
        assert 0 < file["probability"][:].max() <= 1
    record = json.loads((tmp_path / "record.json").read_text())
    assert record["num_parameters"] > 1e5
    assert min(record["patch_vox"]) > 1
    assert record["batch_size"] == 3
    assert record["spacing_mm"] == [1.0, 1.0, 1.0]


def in_its_python(code: str, *argv):
    """Run code next to nnunet_job in nnU-Net's environment; return how it ended."""
    folder = PACKAGE / "learning" / "baselines"
    command = [NNUNET_PYTHON, "-c", code, *argv]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True)


@pytest.mark.release
@pytest.mark.usefixtures("nnunet")
def test_an_interrupted_checkpoint_of_nnunet_leaves_the_previous_one_intact(tmp_path):
    kept = tmp_path / "checkpoint_latest.pth"
    kept.write_text("whole")
    ended = in_its_python(TORN, kept)
    assert ended.returncode == 7, ended.stderr  # the status with which `TORN` exits
    assert kept.read_text() == "whole"


@pytest.mark.release
@pytest.mark.usefixtures("nnunet")
def test_a_checkpoint_of_nnunet_that_holds_code_is_not_read(tmp_path):
    ended = in_its_python(EVIL, tmp_path / "checkpoint_latest.pth", tmp_path / "made")
    assert ended.returncode == 1
    assert "Weights only load failed" in ended.stderr
    # The checkpoint's code would have made this folder.
    assert not (tmp_path / "made").exists()


@pytest.mark.release
@pytest.mark.usefixtures("nnunet")
def test_nnunet_itself_plans_for_the_series_own_spacing(tmp_path):
    train_nnunet(**native_cohort(tmp_path, shape_vox=(20, 40, 40)), python=NNUNET_PYTHON)
    record = json.loads((tmp_path / "record.json").read_text())
    assert record["spacing_mm"] == [2.0, 0.5, 0.5]
    with open_predictions(tmp_path / "p.h5") as file:
        probability = file["probability"][:]
    assert 0 < probability.max() <= 1
