"""train_nnunet: conversion of cubes or native images to nnU-Net's format, and back."""

import json
import stat
import subprocess
import sys
import time
from pathlib import Path

import make_samples
import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
from cut_out_factory import UID, block, make_inputs
from model_factory import make_cohort
from needs import ROOT, require
from sample_steps import words, write_plan
from train_nnunet import main

from quorum.baselines.nnunet_data import joint_labels, write_dataset
from quorum.baselines.nnunet_inputs import NativeInputs, Picture, SampleInputs, to_grid
from quorum.core.config import check_native
from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from quorum.images.geometry import Axis, Geometry
from quorum.prediction.prediction_files import open_predictions
from quorum.samples.shards import open_shards

CROP = (16, 32, 32)
# Replaces nnunet_job.py: predicts where the image is bright.
STAND_IN = """#!{python}
import json, sys
from pathlib import Path
import numpy as np
if sys.argv[1] == "-c":
    sys.exit(0)
job = json.load(open(sys.argv[2]))
for path in Path(job["pictures"]).iterdir():
    image = np.load(path)
    found = [image[0] > level for level in {levels}]
    np.save(Path(job["answers"], path.name), np.array(found, np.float16))
Path(job["answers"], "notes.json").write_text('{{"num_parameters": 7}}')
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
nnunet_job.Trainer.save_checkpoint(nnunet_job.Trainer.__new__(nnunet_job.Trainer), sys.argv[1])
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
TABLES = (("slices", "series_slices"), ("nodules", "nodules"))
OWN_PYTHON = ROOT / ".venv-nnunet" / "bin" / "python"


@pytest.fixture
def nnunet():
    """nnU-Net's own environment."""
    require(OWN_PYTHON.is_file(), "nnU-Net: run `make env-nnunet`")


@pytest.fixture
def stand_in(tmp_path):
    """A program instead of nnU-Net's Python, and the file where it stores its job."""
    program, seen = tmp_path / "python", tmp_path / "seen.json"
    program.write_text(STAND_IN.format(python=sys.executable, seen=str(seen), levels=[-400]))
    program.chmod(program.stat().st_mode | stat.S_IXUSR)
    return program, seen


def flags_of(cohort, python, out, *, epochs=1):
    """Return the flags of a run on fold 0."""
    return [
        *("--splits", str(cohort.splits), "--shards", *cohort.shards, "--consensus", "majority"),
        *("--experiment", "nnunet_small", "--fold", "0", "--num-folds", "5"),
        *("--crop-vox", *map(str, CROP)),
        *(
            "--click-offsets-mm",
            "0",
            "4",
            "--flips",
            "False",
            "--seed",
            "0",
            "--epochs",
            str(epochs),
        ),
        *(
            "--iterations-per-epoch",
            "2",
            "--batch-size",
            "3",
            "--python",
            str(python),
            "--folder",
            str(out / "work"),
        ),
        *("--out-predictions", str(out / "p.h5"), "--out-record", str(out / "record.json")),
    ]


def test_structures_that_overlap_are_regions():
    values, about = joint_labels({0, 1, 2}, ["liver", "tumour"])
    assert values == {0: 0, 1: 1, 2: 2}
    assert about["labels"] == {"background": 0, "liver": 1, "tumour": 2, "ignore": 3}
    values, about = joint_labels({0, 1, 3}, ["liver", "tumour"])
    assert values == {0: 0, 1: 1, 2: 2, 3: 3}
    assert about["labels"] == {"background": 0, "liver": [1, 3], "tumour": [2, 3], "ignore": 4}
    assert about["regions_class_order"] == [1, 2]


def test_the_data_set_holds_images_in_hu_and_labels_on_the_same_grid(tmp_path):
    cubes = open_shards(make_cohort(tmp_path, uncovered_slices=2).shards)
    write_dataset(tmp_path, SampleInputs(cubes, "majority"), [0, 3])
    folder = next((tmp_path / "raw").iterdir())
    described = json.loads((folder / "dataset.json").read_text())
    assert described["labels"] == {"background": 0, "nodule": 1, "ignore": 2}
    assert described["numTraining"] == len(list((folder / "imagesTr").iterdir())) == 2
    name = str(cubes.sample_id[3])
    image = sitk.ReadImage(str(folder / "imagesTr" / f"{name}_0000.nii.gz"))
    labels = sitk.ReadImage(str(folder / "labelsTr" / f"{name}.nii.gz"))
    np.testing.assert_array_equal(sitk.GetArrayFromImage(image), cubes.image(3)[0])
    assert image.GetSpacing() == labels.GetSpacing() == (1.0, 1.0, 1.0)
    found = sitk.GetArrayFromImage(labels)
    assert (found[:2] == 2).all()
    assert (found[2:-2] < 2).all()
    assert (found == 1).sum() > 0


def test_its_answer_lies_where_the_click_was(tmp_path, stand_in):
    cohort, (program, seen) = make_cohort(tmp_path), stand_in
    main(flags_of(cohort, program, tmp_path))
    cubes = open_shards(cohort.shards)
    with open_predictions(tmp_path / "p.h5") as found:
        assert found.attrs["experiment"] == "nnunet_small"
        assert found.attrs["data_kind"] == "phantom"
        assert found["probability"].shape == (4, 2, 20, 40, 40)
        for row, name in enumerate(found["sample_id"].asstr()):
            image = cubes.image(list(cubes.sample_id).index(name))[0]
            for column in (0, 1):
                z0, y0, x0, z1, y1, x1 = found["inside_crop"][row, column]
                window = (slice(z0, z1), slice(y0, y1), slice(x0, x1))
                bright = found["probability"][row, column][window] > 0
                np.testing.assert_array_equal(bright, image[window] > -400)
                assert bright.any()
    job = json.loads(seen.read_text())
    assert not set(job["split"]["train"]) & set(job["split"]["val"])
    assert (job["epochs"], job["iterations_per_epoch"], job["batch_size"]) == (1, 2, 3)
    assert job["mirrors"] is False
    with open_predictions(tmp_path / "p.h5") as found:
        assert not set(found["sample_id"].asstr()) & set().union(*job["split"].values())
    record = json.loads((tmp_path / "record.json").read_text())
    assert (record["is_small_budget"], record["num_parameters"]) == (True, 7)
    assert not list((tmp_path / "work").iterdir())


def native_cohort(folder, direction=(1, 1), shape_vox=(40, 80, 80)):
    """Write cut-outs of an outlined bright block for three patients; return train_nnunet's flags.

    The first nodule's cut-out, with slices of 2 mm and pixels of 0.5 mm, contains a block of 7
    slices, 15 rows and 11 columns with 50 HU in -800 HU.
    """
    inside = np.zeros((24, 90, 100), bool)
    inside[9:16, 33:48, 45:56] = True
    annotations = {str(k): (UID, block()) for k in range(1, 5)}
    hu = np.where(inside, 50, -800)
    flags = make_inputs(folder, direction=direction, hu=hu, annotations=annotations)
    one = read_table(folder / "nodules.csv", "nodules")
    plan = pd.concat([one.assign(sample_id=f"n{k}", patient_id=f"P{k}") for k in (1, 2, 3)])
    write_table(plan, folder / "nodules.csv", "nodules", {})
    write_plan(flags["--plan"], plan, folder / "contours.parquet")
    given = {name.strip("-").replace("-", "_"): value for name, value in flags.items()}
    make_samples.main(words(**given | {"shape_vox": shape_vox}))
    splits = pd.DataFrame({"patient_id": ["P1", "P2", "P3"], "part": ["fold0", "fold1", "fold2"]})
    splits.assign(site=None, num_nodules=1).to_csv(folder / "splits.csv", index=False)
    return {
        "--splits": folder / "splits.csv",
        "--shards": flags["--out-shard"],
        "--inputs": "native",
        "--nodules": folder / "nodules.csv",
        "--slices": flags["--slices"],
        "--contours": folder / "contours.parquet",
        "--root": folder,
        "--consensus": "majority",
        "--experiment": "nnunet_native_small",
        "--fold": 0,
        "--num-folds": 3,
        "--click-offsets-mm": 0,
        "--flips": True,
        "--seed": 0,
        "--epochs": 1,
        "--iterations-per-epoch": 2,
        "--folder": folder / "work",
        "--out-predictions": folder / "p.h5",
        "--out-record": folder / "record.json",
    }


def run(flags, python):
    """Run the script with a program instead of nnU-Net's Python."""
    words = [str(part) for pair in flags.items() for part in pair]
    main([*words, "--python", str(python), "--crop-vox", *map(str, CROP)])


def inputs_of(flags, consensus="majority"):
    """Return the native inputs given by these flags."""
    names = ("nodules", "slices", "contours")
    tables = {name: flags[f"--{name}"] for name in names}
    tables["slices"] = [tables["slices"]]
    cubes = open_shards([flags["--shards"]])
    return NativeInputs(cubes, consensus, root=str(flags["--root"]), **tables)


@pytest.mark.parametrize("direction", [(1, 1), (-1, 1), (-1, -1)])
@pytest.mark.parametrize("consensus", ["majority", "staple", "1.0"])
@pytest.mark.slow
def test_native_inputs_are_the_series_own_voxels(tmp_path, direction, consensus):
    inputs = inputs_of(native_cohort(tmp_path, direction), consensus)
    picture, mask, coverage = inputs.example(0)
    assert picture.geometry.spacing_mm == (2.0, 0.5, 0.5)
    assert picture.image.shape == mask.shape == (1, *picture.geometry.shape)
    # Slices on both faces of the 40 mm cube belong to it; the cut-out is smaller in the plane.
    assert mask.shape[1] == 21
    assert np.count_nonzero(coverage) == 21 * 90 * 100
    np.testing.assert_array_equal(np.unique(picture.image), [-800, 50])
    np.testing.assert_array_equal(picture.image == 50, mask)
    assert mask.sum() == 7 * 15 * 11


def test_what_native_inputs_answer_lies_on_the_cubes_grid(tmp_path, stand_in):
    flags, (program, seen) = native_cohort(tmp_path), stand_in
    run(flags, program)
    job = json.loads(seen.read_text())
    assert job["spacings_mm"] == [[2.0, 0.5, 0.5]]
    assert job["mirrors"] is True
    assert job["split"] == {"train": ["n3"], "val": ["n2"]}
    with open_predictions(tmp_path / "p.h5") as found:
        assert found.attrs["experiment"] == "nnunet_native_small"
        assert found["sample_id"].asstr()[:].tolist() == ["n1"]
        answer = found["probability"][0, 0] >= 0.5
    wanted = open_shards([flags["--shards"]]).readers(0) > 0
    assert 2 * (answer & wanted).sum() / (answer.sum() + wanted.sum()) > 0.9
    record = json.loads((tmp_path / "record.json").read_text())
    assert (record["inputs"], record["data_kind"]) == ("native", "cut_out")
    assert (record["flips"], record["is_small_budget"]) == (True, True)


def test_a_probability_is_resampled_linearly_to_its_place():
    slices = (Axis.regular(9, 2.5), Axis.regular(40, 0.5), Axis.regular(40, 0.5))
    native = Geometry(slices, np.zeros(3), np.eye(3))
    places = [axis.centers_mm for axis in slices]
    share = (places[0][:, None, None] + places[1][:, None] + places[2]) / 100
    wanted = tuple(Axis.regular(8, 1.0) for _ in range(3))
    grid = Geometry(wanted, np.array([4.0, 3.0, 6.0]), np.eye(3))
    z, y, x = np.indices((8, 8, 8))
    np.testing.assert_allclose(to_grid(share, native, grid), (z + 6 + y + 3 + x + 4) / 100)


def test_a_crop_thinner_than_a_slice_still_holds_one():
    axes = (Axis.regular(5, 10.0), Axis.regular(9, 1.0), Axis.regular(9, 1.0))
    picture = Picture(np.zeros((1, 5, 9, 9), np.int16), Geometry(axes, np.zeros(3), np.eye(3)))
    small = tuple(Axis.regular(4, 1.0) for _ in range(3))
    found = picture.cut(Geometry(small, np.array([2.0, 2.0, 13.0]), np.eye(3)))
    assert found.image.shape == (1, 1, 4, 4)
    assert found.geometry.axes[0].centers_mm.tolist() == [10.0]


def test_native_inputs_without_tables_or_images_end_in_a_sentence(tmp_path, stand_in):
    flags, (program, _) = native_cohort(tmp_path), stand_in
    without = {k: v for k, v in flags.items() if k not in ("--slices", "--contours")}
    with pytest.raises(InputError, match="without --slices and --contours"):
        run(without, program)
    slices, nodules = (read_table(flags[f"--{n}"], t) for n, t in TABLES)
    write_table(slices.iloc[:0], flags["--slices"], "series_slices", {})
    with pytest.raises(InputError, match=r"n3 has no native images .*inputs: \[cubes\]"):
        run(flags, program)
    write_table(slices, flags["--slices"], "series_slices", {})
    (tmp_path / slices["path"].iloc[0]).unlink()
    with pytest.raises(InputError, match="can't be read"):
        run(flags, program)
    write_table(nodules.iloc[:2], flags["--nodules"], "nodules", {})
    with pytest.raises(InputError, match="lacks the nodule n3"):
        run(flags, program)


@pytest.mark.parametrize(
    ("source", "schedules", "is_refused"),
    [
        ({"kind": "phantom", "keep_dicom": False}, ["small"], True),
        ({"kind": "idc", "keep_dicom": False}, ["own"], True),
        ({"kind": "idc", "keep_dicom": True}, ["own"], False),
        ({"kind": "local", "keep_dicom": False}, ["small"], False),
        ({"kind": "idc", "keep_dicom": False}, [], False),
    ],
)
def test_native_inputs_need_images_that_stay(source, schedules, is_refused):
    block = {"schedules": schedules, "inputs": ["cubes", "native"]}
    config = {"source": source, "train_nnunet": block}
    if is_refused:
        with pytest.raises(InputError, match="keep_dicom: true"):
            check_native(config)
    else:
        check_native(config)


def test_without_its_environment_nothing_is_begun(tmp_path):
    cohort = make_cohort(tmp_path)
    with pytest.raises(InputError, match="make env-nnunet"):
        main(flags_of(cohort, tmp_path / "nowhere", tmp_path))
    with pytest.raises(InputError, match="has no nnU-Net"):
        main(flags_of(cohort, sys.executable, tmp_path))
    assert not (tmp_path / "work").exists()


@pytest.mark.skipif(sys.platform != "linux", reason="the kernel's own way to end a child")
@pytest.mark.slow
def test_nnunet_ends_with_the_job_that_started_it(tmp_path, stand_in):
    cohort, (program, seen) = make_cohort(tmp_path), stand_in
    program.write_text(f'#!/bin/sh\n[ "$1" = -c ] && exit 0\necho $$ > {seen}\nexec sleep 100\n')
    words = [sys.executable, ROOT / "scripts" / "train_nnunet.py"]
    job = subprocess.Popen([*words, *flags_of(cohort, program, tmp_path)])
    try:
        wait_until(lambda: seen.is_file() and seen.read_text().endswith("\n"))
    finally:
        job.kill()
        job.wait(timeout=60)
    wait_until(lambda: has_ended(seen.read_text().strip()))


def has_ended(process_id: str) -> bool:
    """Return whether a process has ended, even if nobody has waited for it yet."""
    try:
        return "\tZ" in Path("/proc", process_id, "status").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return True


def wait_until(is_so, limit_s: float = 60):
    """Wait for a condition; the timeout is far longer than needed."""
    deadline_s = time.monotonic() + limit_s
    while not is_so():
        assert time.monotonic() < deadline_s
        time.sleep(0.1)


def test_when_it_fails_nothing_is_written(tmp_path, stand_in):
    cohort, (program, _) = make_cohort(tmp_path), stand_in
    program.write_text('#!/bin/sh\n[ "$1" = -c ] && exit 0\nexit 3\n')
    with pytest.raises(InputError, match="exited with status 3"):
        main(flags_of(cohort, program, tmp_path))
    assert not (tmp_path / "p.h5").exists()
    assert not (tmp_path / "record.json").exists()


@pytest.mark.slow
@pytest.mark.usefixtures("nnunet")
def test_nnunet_itself_trains_and_predicts(tmp_path):
    cohort = make_cohort(tmp_path)
    main(flags_of(cohort, OWN_PYTHON, tmp_path))
    with open_predictions(tmp_path / "p.h5") as found:
        share = found["probability"][:]
    assert 0 < share.max() <= 1
    record = json.loads((tmp_path / "record.json").read_text())
    assert record["num_parameters"] > 1e5
    assert min(record["patch_vox"]) > 1
    assert record["batch_size"] == 3
    assert record["spacing_mm"] == [1.0, 1.0, 1.0]


def killed_once(words, log: Path, is_time) -> str:
    """Start a job, kill it at the right moment; return its output."""
    with log.open("w") as stream:
        job = subprocess.Popen(words, stdout=stream, stderr=subprocess.STDOUT)
    try:
        wait_until(lambda: job.poll() is not None or is_time(), limit_s=600)
    finally:
        job.kill()
        job.wait(timeout=60)
    return log.read_text()


@pytest.mark.slow
@pytest.mark.usefixtures("nnunet")
def test_nnunet_itself_goes_on_where_it_was_killed(tmp_path):
    flags = flags_of(make_cohort(tmp_path), OWN_PYTHON, tmp_path, epochs=3)
    words = [sys.executable, ROOT / "scripts" / "train_nnunet.py", *flags]
    log = tmp_path / "log.txt"
    first = killed_once(words, log, lambda: any((tmp_path / "work").rglob("checkpoint_latest.pth")))
    assert "Epoch 0" in first
    assert "Epoch 2" not in first
    second = killed_once(words, log, lambda: "pictures: 1 of" in log.read_text())
    assert "Epoch 0" not in second
    assert "Epoch 2" in second
    assert "pictures: 1 of" in second
    assert not (tmp_path / "p.h5").exists()
    third = subprocess.run(words, capture_output=True, text=True)
    assert third.returncode == 0, third.stderr
    assert "Epoch" not in third.stdout + third.stderr
    with open_predictions(tmp_path / "p.h5") as found:
        assert 0 < found["probability"][:].max() <= 1


def in_its_python(code: str, *words):
    """Run code next to nnunet_job in nnU-Net's environment; return how it ended."""
    folder = ROOT / "scripts" / "quorum" / "baselines"
    command = [OWN_PYTHON, "-c", code, *words]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True)


@pytest.mark.slow
@pytest.mark.usefixtures("nnunet")
def test_a_torn_checkpoint_of_nnunet_leaves_the_one_before(tmp_path):
    kept = tmp_path / "checkpoint_latest.pth"
    kept.write_text("whole")
    ended = in_its_python(TORN, kept)
    assert ended.returncode == 7, ended.stderr
    assert kept.read_text() == "whole"


@pytest.mark.slow
@pytest.mark.usefixtures("nnunet")
def test_a_checkpoint_of_nnunet_that_holds_code_is_not_read(tmp_path):
    ended = in_its_python(EVIL, tmp_path / "checkpoint_latest.pth", tmp_path / "made")
    assert ended.returncode == 1
    assert "Weights only load failed" in ended.stderr
    assert not (tmp_path / "made").exists()


@pytest.mark.slow
@pytest.mark.usefixtures("nnunet")
def test_nnunet_itself_plans_for_the_series_own_spacing(tmp_path):
    run(native_cohort(tmp_path, shape_vox=(20, 40, 40)), OWN_PYTHON)
    record = json.loads((tmp_path / "record.json").read_text())
    assert record["spacing_mm"] == [2.0, 0.5, 0.5]
    with open_predictions(tmp_path / "p.h5") as found:
        share = found["probability"][:]
    assert 0 < share.max() <= 1
