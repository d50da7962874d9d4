"""How the detector finds known nodules in slices of 5 mm, beside the scans' own slices.

    python tests/bench/bench_slices.py results/studies/pasted_nodules

Each scan is read by the runs that held it out, calibrated like the pretrained detector. The thick
slices are made from the thin ones, so they have less noise than a scanner's.
"""

import dataclasses
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "scripts"), str(ROOT / "tests")]

import numpy as np  # noqa: E402
from image_folders import write_resliced  # noqa: E402

from quorum.core.tables import read_table  # noqa: E402
from quorum.datasets.pasted_nodules import CopyRecipe  # noqa: E402
from quorum.prediction.find_nodules import MIN_CANDIDATE_PROBABILITY, find_nodules  # noqa: E402
from quorum.samples.listing import read_listing  # noqa: E402
from quorum.sources.any_series import open_series  # noqa: E402
from quorum.tasks.detection.froc import hit_matrix  # noqa: E402
from quorum.tasks.detection.measures import TO_LUNA16  # noqa: E402
from quorum.training.model_files import load_model, pretrained_path  # noqa: E402

EXPERIMENT = "reader_detection"
THICK_MM = 5.0


def describe(model, scan, nodules) -> str:
    """Return the rank and probability of the first hit on a known nodule, and count the others."""
    candidates = find_nodules(model, scan, min_probability=0.0)
    positions_mm = np.array([candidate.center_lps_mm for candidate in candidates])
    probabilities = np.array([candidate.probability for candidate in candidates])
    is_hit = hit_matrix(positions_mm, nodules.rename(columns=TO_LUNA16)).any(1)
    num_others = (probabilities[~is_hit] >= MIN_CANDIDATE_PROBABILITY).sum()
    first = is_hit.argmax()
    outcome = f"rank {first + 1}, {probabilities[first]:.2f}" if is_hit.any() else "missed"
    return f"{scan.geometry.spacing_mm[0]:.2f} mm: {outcome}, {num_others} others"


def main(study: Path, folder: Path) -> None:
    calibration = load_model(pretrained_path("detection")).calibration
    scores = read_table(study / "score_experiment" / EXPERIMENT / "detections.csv", "detections")
    all_nodules = scores[scores["subject"] == "nodule"]
    for listed in read_listing(study / "list_samples" / "samples.parquet"):
        recipe = listed.recipe_as(CopyRecipe)
        if recipe.is_copy:
            continue
        thin = open_series(recipe.path)
        write_resliced(folder / "thick.nii", thin, THICK_MM)
        thick = open_series(folder / "thick.nii")
        scan_nodules = all_nodules[all_nodules["sample_id"] == listed.sample_id]
        for (fold, seed), nodules in scan_nodules.groupby(["fold", "seed"]):
            path = study / "train_model" / EXPERIMENT / f"fold{fold}_seed{seed}" / "model.pt"
            model = dataclasses.replace(load_model(path, "detection"), calibration=calibration)
            outcomes = [describe(model, scan, nodules) for scan in (thin, thick)]
            print(f"{listed.sample_id:<20}seed {seed}", *outcomes, sep="    ", flush=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(sys.argv[1]), Path(temporary))
