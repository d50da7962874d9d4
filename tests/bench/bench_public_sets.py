"""Remake the benchmarks' tables of public sets: accuracy and CPU time of `quorum train --data`.

    python tests/bench/bench_public_sets.py SETS_FOLDER --fold 2 --budget 1 --make-run-s 120
    python tests/bench/bench_public_sets.py SETS_FOLDER --fold 0 --sets acdc_3 acdc_7 acdc_scribbles

SETS_FOLDER has one folder per set, as its publisher gives it:

    hippocampus  imagesTr, labelsTr and dataset.json of Task04, http://medicaldecathlon.com
    acdc         Train/001/001_ED.nii, 001_ED_seg.nii, .., https://www.creatis.insa-lyon.fr/Challenge/acdc
    kvasir       images and masks, https://datasets.simula.no/kvasir-seg
    busi         benign, malignant and normal, https://scholar.cu.edu.eg/?q=afahmy/pages/dataset
    drive        training and test, https://drive.grand-challenge.org

The sets `acdc_3` and `acdc_7` are ACDC with 3 and 7 labelled training patients. `acdc_scribbles`
has Valvano's scribbles (doi 10.1109/TMI.2021.3069634) on all of them, and needs one more folder:

    acdc_scribbles  patient001_frame01.h5, .. of data/ACDC/ACDC_training_volumes in
                    https://github.com/HiLab-git/WSL4MIS

The whole scans `btcv` and `lgg` are in nnU-Net's format, without folds. Their held-out cases are
in `btcv_held` and `lgg_held`, as `images` and `masks`:

    btcv  13 organs; TransUNet's 12 CTs are held out, https://www.synapse.org/Synapse:syn3193805
    lgg   gliomas; the hospitals CS and FG are held out,
          https://www.kaggle.com/datasets/mateuszbuda/lgg-mri-segmentation

With `--labelled`, Quorum gets only so many of any set's training images, and no split.

Quorum gets no setting but the layout, the split and the budget. The held-out images then go through
`quorum predict`, and are scored here, without Quorum's code, on the masks' own grids. A figure is
the mean over cases of the mean Dice over structures.

The hippocampus and ACDC have nnU-Net's folds. The other sets are split by nnU-Net's rule, with the
duplicates of an image in one fold. Develop on fold 0, and report fold 2; for DRIVE, fold 2 is
its test set, which is scored against the first observer. With few labels, develop on fold 1, and
report fold 0; Quorum gets a folder in nnU-Net's format without the held-out patients, and no split.

ACDC's published headers have no direction. With `--headers`, they get a random one for each
patient, and every patient's axes are stored in a random order and direction:

    sagittal  the slices are sagittal
    oblique   they have the heart's short axis, tilted by up to 25 degrees about each axis
    random    any rotation, so that the header says nothing about the anatomy within a slice
"""

import argparse
import json
import os
import resource
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

import h5py
import nibabel
import numpy as np
import pandas as pd
from PIL import Image
from scipy.spatial.transform import Rotation
from sklearn.model_selection import KFold

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts"))

from quorum.folders.voxels.duplicates import find_duplicates, perceptual_hash  # noqa: E402

NUM_FOLDS = 5
REPORTED_FOLD = 2
ACDC_PATIENTS = 100
# Where a file's first, second and third axis point, as columns in NIfTI's RAS.
SAGITTAL = np.array([[0, 0, 1], [-1, 0, 0], [0, -1, 0]])
SHORT_AXIS = Rotation.from_euler("yz", [-25, -45], degrees=True).as_matrix() @ SAGITTAL
MAX_TILT_DEG = 25
ACDC_LABELS = {"background": 0, "right_ventricle": 1, "myocardium": 2, "left_ventricle": 3}
WHOLE_SCANS = ("btcv", "lgg")
SCRIBBLES = "acdc_scribbles"
FEW_LABELS = {"acdc_3": 3, "acdc_7": 7, SCRIBBLES: ACDC_PATIENTS}
"""How many training patients are labelled in each set with few labels."""


@dataclass(frozen=True)
class Case:
    """An image, with the files whose union is its mask, and its class if it has one."""

    image: Path
    masks: Sequence[Path]
    category: str | None = None
    further_channels: Sequence[Path] = ()

    @property
    def name(self) -> str:
        """The image's name without its extensions, as in nnU-Net's splits."""
        return self.image.name.partition(".")[0]


@dataclass(frozen=True)
class PublicSet:
    """How to list a set's cases, which of them a fold holds out, and what Quorum is told."""

    list_cases: Callable[[Path], list[Case]]
    hold_out: Callable[[list[Case], int], list[Case]]
    layout: dict[str, object] = field(default_factory=dict)


def decathlon_cases(root: Path) -> list[Case]:
    masks = sorted(root.glob("labelsTr/[!.]*"))
    return [Case(root / "imagesTr" / mask.name, [mask]) for mask in masks]


def held_out_scans(root: Path) -> list[Case]:
    cases = []
    for mask in sorted(root.glob("masks/*.nii.gz")):
        image, *others = sorted(root.glob(f"images/{mask.name.partition('.')[0]}[._]*"))
        cases.append(Case(image, [mask], further_channels=others))
    if not cases:
        sys.exit(f"{root} has no cases; --help says what it should hold")
    return cases


def acdc_cases(root: Path) -> list[Case]:
    masks = sorted(root.glob("Train/*/*_seg.nii"))
    return [Case(mask.with_name(mask.name.replace("_seg", "")), [mask]) for mask in masks]


def kvasir_cases(root: Path) -> list[Case]:
    images = sorted(root.glob("images/*.jpg"))
    return [Case(image, [root / "masks" / image.name]) for image in images]


def busi_cases(root: Path) -> list[Case]:
    return [
        Case(image, sorted(image.parent.glob(f"{image.stem}_mask*")), image.parent.name)
        for image in sorted(root.glob("*/*).png"))
    ]


def drive_cases(root: Path) -> list[Case]:
    return [
        Case(image, [image.parents[1] / "1st_manual" / f"{image.name[:2]}_manual1.gif"])
        for image in sorted(root.glob("*/images/*.tif"))
    ]


def nnunet_fold(cases: list[Case], fold: int) -> list[Case]:
    """Return a fold of nnU-Net's default split. The cases are sorted by name."""
    folds = list(KFold(NUM_FOLDS, shuffle=True, random_state=12345).split(cases))
    return [cases[index] for index in folds[fold][1]]


def acdc_fold(cases: list[Case], fold: int) -> list[Case]:
    """Return a fold of nnU-Net's split of ACDC, which is by patient."""
    return [case for case in cases if case.image.parent.name in acdc_patients()[fold::NUM_FOLDS]]


def acdc_patients() -> list[str]:
    """Return the names of the patients' folders, as nnU-Net shuffles them."""
    patients = np.arange(1, ACDC_PATIENTS + 1)
    np.random.RandomState(1234).shuffle(patients)
    return [f"{patient:03}" for patient in patients]


def fold_with_duplicates(cases: list[Case], fold: int) -> list[Case]:
    """Return `nnunet_fold`, after each copy of an image has joined the fold of the first."""
    image_hashes = {}
    for case in cases:
        pixels = np.moveaxis(np.array(Image.open(case.image).convert("RGB")), -1, 0)[:, None]
        image_hashes[case.name] = perceptual_hash(pixels, whole=pixels[0])
    first_of = {name: group[0] for group in find_duplicates(image_hashes) for name in group}
    held_out = {case.name for case in nnunet_fold(cases, fold)}
    return [case for case in cases if first_of.get(case.name, case.name) in held_out]


def drive_fold(cases: list[Case], fold: int) -> list[Case]:
    """Return the test set for the reported fold, and else a fold of the training images."""
    if fold == REPORTED_FOLD:
        return [case for case in cases if is_drive_test(case)]
    return nnunet_fold([case for case in cases if not is_drive_test(case)], fold)


def is_drive_test(case: Case) -> bool:
    return case.name.endswith("_test")


DRIVE_LAYOUT = {"images": "{part}/images/{case}_*.tif", "masks": "{part}/1st_manual/{case}_*.gif"}

SETS = {
    "hippocampus": PublicSet(decathlon_cases, nnunet_fold),
    "acdc": PublicSet(acdc_cases, acdc_fold),
    "kvasir": PublicSet(kvasir_cases, fold_with_duplicates),
    "busi": PublicSet(busi_cases, fold_with_duplicates),
    "drive": PublicSet(drive_cases, drive_fold, DRIVE_LAYOUT),
}


def draw_direction(headers: str, random: np.random.Generator) -> np.ndarray:
    """Return the direction of one patient's axes, for a choice of --headers."""
    if headers == "sagittal":
        return SAGITTAL
    if headers == "random":
        return Rotation.from_quat(random.normal(size=4)).as_matrix()
    angles_deg = random.uniform(-MAX_TILT_DEG, MAX_TILT_DEG, 3)
    return Rotation.from_euler("xyz", angles_deg, degrees=True).as_matrix() @ SHORT_AXIS


def copy_with_headers(root: Path, headers: str, out: Path) -> Path:
    """Copy ACDC's images and masks with other headers and stored axes, and return the copy."""
    for case in acdc_cases(root):
        random = np.random.default_rng(int(case.image.parent.name))
        affine = np.eye(4)
        spacing_mm = nibabel.load(case.image).header.get_zooms()
        affine[:3, :3] = draw_direction(headers, random) * spacing_mm
        stored_axes = np.column_stack([random.permutation(3), random.choice([-1, 1], 3)])
        for path in (case.image, *case.masks):
            values = np.asarray(nibabel.load(path).dataobj)
            copy = out / path.relative_to(root)
            copy.parent.mkdir(parents=True, exist_ok=True)
            nibabel.save(nibabel.Nifti1Image(values, affine).as_reoriented(stored_axes), copy)
    return out


def split(public_set: PublicSet, root: Path, fold: int, path: Path) -> list[Case]:
    """Write a splits_final.json with one fold, unless it exists, and return the held-out cases."""
    cases = public_set.list_cases(root)
    if not cases:
        sys.exit(f"{root} has no cases; --help says what it should hold")
    if not path.exists():
        held_out = public_set.hold_out(cases, fold)
        train = [case.name for case in cases if case not in held_out and not is_drive_test(case)]
        path.write_text(json.dumps([{"train": train, "val": [case.name for case in held_out]}]))
    (written,) = json.loads(path.read_text())
    return [case for case in cases if case.name in written["val"]]


def write_few_labels(name: str, sets_folder: Path, fold: int, data: Path) -> list[Case]:
    """Write a set in nnU-Net's format, unless it exists, and return the held-out cases."""
    cases = acdc_cases(sets_folder / "acdc")
    if not cases:
        sys.exit(f"{sets_folder / 'acdc'} has no cases; --help says what it should hold")
    held_out = acdc_fold(cases, fold)
    if (data / "dataset.json").exists():
        return held_out

    training = [case for case in cases if case not in held_out]
    patients = sorted({case.image.parent.name for case in training}, key=acdc_patients().index)
    for case in training:
        image = nibabel.load(case.image)
        is_labelled = case.image.parent.name in patients[: FEW_LABELS[name]]
        images = data / ("imagesTr" if is_labelled else "imagesTs")
        save_like(
            image, image.get_fdata(dtype=np.float32), images / f"patient{case.name}_0000.nii.gz"
        )
        if is_labelled:
            labels = read_scribbles(case, sets_folder) if name == SCRIBBLES else read_truth(case)
            save_like(image, labels.astype(np.uint8), data / f"labelsTr/patient{case.name}.nii.gz")
    names = ACDC_LABELS | {"ignore": 4} if name == SCRIBBLES else ACDC_LABELS
    description = {"channel_names": {"0": "MRI"}, "labels": names, "file_ending": ".nii.gz"}
    (data / "dataset.json").write_text(json.dumps(description))
    return held_out


def write_labelled_cases(cases: Sequence[Case], data: Path) -> None:
    """Write some cases into the folders `images` and `masks`."""
    for case in cases:
        image = data / "images" / case.image.name
        mask = data / "masks" / case.image.name
        for path in (image, mask):
            path.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(case.image, image)
        if ".nii" in case.image.suffixes:
            shutil.copyfile(case.masks[0], mask)
        else:
            Image.fromarray(np.uint8(255) * read_truth(case)).save(mask.with_suffix(".png"))


def read_scribbles(case: Case, sets_folder: Path) -> np.ndarray:
    patient, phase = case.name.split("_")
    diastole, systole = sorted((sets_folder / SCRIBBLES).glob(f"patient{patient}_*.h5"))
    with h5py.File(diastole if phase == "ED" else systole) as file:
        return file["scribble"][()].T


def save_like(image: nibabel.Nifti1Image, values: np.ndarray, path: Path) -> None:
    """Write values with an image's header, so that they are read like the held-out images."""
    path.parent.mkdir(parents=True, exist_ok=True)
    nibabel.save(nibabel.Nifti1Image(values, None, image.header, dtype=values.dtype), path)


def cpu_seconds(command: Sequence[object], folder: Path, **variables: str) -> float:
    """Run a command in a folder, and return the CPU time of all its processes [s]."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(list(map(str, command)), cwd=folder, env=os.environ | variables, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def quorum(folder: Path, *arguments: object) -> float:
    """Run this clone's command `quorum` in a folder, and return its CPU time [s]."""
    paths = os.pathsep.join(filter(None, [str(ROOT / "scripts"), os.environ.get("PYTHONPATH")]))
    return cpu_seconds([sys.executable, "-m", "quorum", *arguments], folder, PYTHONPATH=paths)


def predict(cases: Sequence[Case], results: Path, folder: Path) -> Path:
    """Predict copies of the images, named case0 and so on, and return the output folder."""
    images = folder / "held_out"
    shutil.rmtree(images, ignore_errors=True)
    images.mkdir()
    for number, case in enumerate(cases):
        for channel, path in enumerate([case.image, *case.further_channels]):
            ending = f"_{channel:04}" if case.further_channels else ""
            shutil.copy(path, images / f"case{number}{ending}{''.join(path.suffixes)}")
    out = folder / "predictions"
    shutil.rmtree(out, ignore_errors=True)
    cpu_s = quorum(folder, "predict", images, "--models", results, "--out-folder", out)
    print(f"predicting {len(cases)} cases took {cpu_s:.0f} CPU s")
    return out


def read_truth(case: Case) -> np.ndarray:
    """Return a case's label map. 2D images have one structure, and JPEG blurs its edge."""
    if ".nii" in case.image.suffixes:
        return np.asarray(nibabel.load(case.masks[0]).dataobj).round()
    return np.any([np.array(Image.open(path).convert("L")) > 127 for path in case.masks], axis=0)


def read_prediction(predictions: Path, number: int) -> np.ndarray:
    (path,) = predictions.glob(f"masks/case{number}.*")
    if ".nii" in path.suffixes:
        return np.asarray(nibabel.load(path).dataobj)
    return np.array(Image.open(path)) > 0


def dice(first: np.ndarray, second: np.ndarray) -> float:
    return 2 * np.sum(first & second) / (first.sum() + second.sum())


def score(cases: Sequence[Case], predictions: Path) -> dict[str, object]:
    """Return the Dice on the cases with a mask, what is found in the others, and the accuracy."""
    rows = []
    is_left_empty = []
    for number, case in enumerate(cases):
        truth = read_truth(case)
        prediction = read_prediction(predictions, number)
        if prediction.shape != truth.shape:
            sys.exit(f"the mask of {case.name} is {prediction.shape}, not {truth.shape}")
        if labels := np.unique(truth[truth > 0]).tolist():
            rows.append({label: dice(truth == label, prediction == label) for label in labels})
        else:
            is_left_empty.append(not prediction.any())
    table = pd.DataFrame(rows)
    scores = {"cases": len(table), "Dice": f"{table.mean(axis=1).mean():.3f}"}
    if table.shape[1] > 1:
        scores["by structure"] = ", ".join(f"{value:.3f}" for value in table.mean().sort_index())
    if is_left_empty:
        scores["sensitivity by case"] = f"{(table.mean(axis=1) > 0.1).sum()} of {len(table)}"
        scores["specificity by case"] = f"{sum(is_left_empty)} of {len(is_left_empty)}"
    if cases[0].category:
        classes = pd.read_csv(predictions / "classes.csv")
        called = classes[classes["is_called"]].set_index("image")["class"]
        is_right = [called[f"case{k}"] == case.category for k, case in enumerate(cases)]
        scores["accuracy"] = f"{np.mean(is_right):.1%} of {len(cases)}"
    return scores


def measure(name: str, options: argparse.Namespace, work: Path) -> dict[str, object]:
    """Train on a set, and return its row of the table."""
    sets_folder = options.sets_folder.resolve()
    folder = work / f"{name}_fold{options.fold}_budget{options.budget:g}"
    root = sets_folder / name
    has_other_headers = name == "acdc" and options.headers != "own"
    if has_other_headers:
        folder = folder.with_name(f"{folder.name}_{options.headers}")
        root = copy_with_headers(root, options.headers, folder / name)
    if options.labelled:
        folder = folder.with_name(f"{folder.name}_labelled{options.labelled}")
    results = folder / "results" / "studies" / name
    is_resumed = results.exists()
    folder.mkdir(parents=True, exist_ok=True)
    if name in FEW_LABELS:
        root = folder / name
        held_out = write_few_labels(name, sets_folder, options.fold, root)
        settings = []
    elif name in WHOLE_SCANS:
        held_out = held_out_scans(sets_folder / f"{name}_held")
        settings = []
    elif options.labelled:
        cases = SETS[name].list_cases(root)
        held_out = SETS[name].hold_out(cases, options.fold)
        training = [case for case in cases if case not in held_out and not is_drive_test(case)]
        root = folder / name
        write_labelled_cases(
            training[:: len(training) // options.labelled][: options.labelled], root
        )
        held_out = [replace(case, category=None) for case in held_out]
        settings = []
    else:
        splits = work / f"{name}_fold{options.fold}.json"
        held_out = split(SETS[name], root, options.fold, splits)
        settings = [f"source={json.dumps(SETS[name].layout | {'splits': str(splits)})}"]
    if options.budget != 1:
        settings.append(f"train_model={{budget: {options.budget:g}}}")
    settings += options.config
    flags = ["--cores", options.cores, *(["--config", *settings] if settings else [])]
    cpu_s = quorum(folder, "train", "--data", root, *flags)
    cpu_s /= len(list(results.glob("train_model/*/*/model.pt")))

    label = f"{name}, {options.headers}" if has_other_headers else name
    row = {"set": label, **score(held_out, predict(held_out, results, folder))}
    row["CPU s per model"] = f"{cpu_s:.0f}{' (resumed)' if is_resumed else ''}"
    if options.make_run_s and not is_resumed:
        row["over make run"] = f"{cpu_s / options.make_run_s:.2f}"
    print(row, flush=True)
    return row


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("sets_folder", type=Path)
    parser.add_argument(
        "--sets",
        nargs="+",
        choices=[*SETS, *WHOLE_SCANS, *FEW_LABELS],
        default=[*SETS, *WHOLE_SCANS],
    )
    parser.add_argument("--fold", type=int, choices=range(NUM_FOLDS), default=REPORTED_FOLD)
    parser.add_argument("--budget", type=float, default=1)
    parser.add_argument(
        "--headers", choices=["own", "sagittal", "oblique", "random"], default="own", help="ACDC's"
    )
    parser.add_argument("--labelled", type=int, help="how many training images Quorum gets")
    parser.add_argument("--cores", default="1")
    parser.add_argument("--work", type=Path, help="keep the runs here; one that exists is resumed")
    parser.add_argument("--config", nargs="+", default=[], help="more settings, for experiments")
    reference = parser.add_mutually_exclusive_group()
    reference.add_argument(
        "--make-run-s", type=float, help="CPU time of `make run` on this machine"
    )
    reference.add_argument("--make-run-in", type=Path, help="a fresh clone in which to measure it")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    if options.make_run_in:
        cpu_seconds(["make", "env"], options.make_run_in)
        options.make_run_s = cpu_seconds(["make", "run"], options.make_run_in)
    with tempfile.TemporaryDirectory() as temporary:
        work = (options.work or Path(temporary)).resolve()
        rows = [measure(name, options, work) for name in options.sets]
    print(f"\nfold {options.fold}, budget {options.budget:g}", *options.config)
    if options.make_run_s:
        print(f"make run: {options.make_run_s:.0f} CPU s")
    print(pd.DataFrame(rows).fillna("").to_string(index=False))


if __name__ == "__main__":
    main()
