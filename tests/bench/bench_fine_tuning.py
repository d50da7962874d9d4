"""Measure whether `start_from.study` beats training from nothing: from ACDC to MyoPS.

    python tests/bench/bench_fine_tuning.py ACDC_RESULTS MYOPS WORK_FOLDER

ACDC_RESULTS is a finished study of ACDC, such as bench_public_sets.py leaves. MYOPS is the data set
of the challenge CARE-MyoPS, with Train/Case3001/Case3001_C0.nii.gz, Case3001_gd.nii.gz and so on.

Both models learn from the cine images (C0) of the first three patients, with no other setting. They
are scored on the last 20, through `quorum predict`. Scar and oedema count as myocardium.
"""

import argparse
import json
import shutil
from pathlib import Path

import nibabel
import numpy as np
from bench_public_sets import Case, dice, predict, quorum, read_prediction, read_truth
from scipy import stats

from quorum.jobs.earlier_study import EarlierStudy

NUM_TRAINING_PATIENTS = 3
NUM_SCORED_PATIENTS = 20
# Right ventricle, myocardium and left ventricle: MyoPS's labels for each of ACDC's.
MYOPS_LABELS = {1: [600], 2: [200, 1220, 2221], 3: [500]}


def write_cases(patients: list[Path], folder: Path) -> list[Case]:
    """Write some patients' cine images, and their masks with ACDC's labels."""
    cases = []
    for kind in ("images", "masks"):
        (folder / kind).mkdir(parents=True, exist_ok=True)
    for patient in patients:
        image, mask = (folder / kind / f"{patient.name}.nii.gz" for kind in ("images", "masks"))
        shutil.copyfile(patient / f"{patient.name}_C0.nii.gz", image)
        reference = nibabel.load(patient / f"{patient.name}_gd.nii.gz")
        values = np.asarray(reference.dataobj).round()
        labels = sum(
            label * np.isin(values, source_labels) for label, source_labels in MYOPS_LABELS.items()
        )
        nibabel.save(nibabel.Nifti1Image(labels, reference.affine, reference.header), mask)
        cases.append(Case(image, [mask]))
    return cases


def dice_by_patient(cases: list[Case], predictions: Path) -> np.ndarray:
    """Return each patient's mean Dice over the structures that were labelled."""
    means = []
    for number, case in enumerate(cases):
        truth = read_truth(case)
        prediction = read_prediction(predictions, number)
        labels = np.unique(truth[truth > 0])
        means.append(np.mean([dice(truth == label, prediction == label) for label in labels]))
    return np.array(means)


def main(options: argparse.Namespace):
    work = options.work_folder.resolve()
    acdc = options.acdc_results.resolve()
    patients = sorted(options.myops.glob("Train/Case*"))
    write_cases(patients[:NUM_TRAINING_PATIENTS], work / "myops")
    held_out = write_cases(patients[-NUM_SCORED_PATIENTS:], work / "scored")
    # Labels are matched by name, so they get the names that they have in the earlier study.
    (run,) = EarlierStudy.read(str(acdc)).runs.values()
    names = {structure.name: structure.label for structure in run.legend.structures}
    (work / "myops/quorum.yaml").write_text(json.dumps({"structures": names}))

    scores = {}
    for name, start in (("scratch", {}), ("tuned", {"start_from": {"study": str(acdc)}})):
        folder = work / name
        folder.mkdir(exist_ok=True)
        training = json.dumps(json.loads(options.train_model) | start)
        flags = ["--cores", options.cores, "--config", f"train_model={training}"]
        cpu_s = quorum(folder, "train", "--data", work / "myops", *flags)
        predictions = predict(held_out, folder / "results/studies/myops", folder)
        scores[name] = dice_by_patient(held_out, predictions)
        print(f"{name}: Dice {scores[name].mean():.3f}, after {cpu_s:.0f} s of CPU", flush=True)

    gains = scores["tuned"] - scores["scratch"]
    low, high = stats.ttest_1samp(gains, 0).confidence_interval()
    print(f"gain of fine-tuning: {gains.mean():+.3f} (95 % interval {low:+.3f} to {high:+.3f})")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    for argument in ("acdc_results", "myops", "work_folder"):
        parser.add_argument(argument, type=Path)
    parser.add_argument("--cores", default="2")
    parser.add_argument("--train-model", default="{}", help="settings for both, as JSON")
    main(parser.parse_args())
