"""How the detector finds known nodules in slices of 5 mm, beside the scans' own slices.

    python tests/bench/bench_slices.py results/studies/pasted_nodules

Each scan is read by the runs that held it out, calibrated like the reader in the box. The thick
slices are made from the thin ones, so they have less noise than a scanner's.
"""

import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "scripts"), str(ROOT / "tests")]

from image_folders import write_resliced  # noqa: E402

from quorum.core.model_files import READER, read_model  # noqa: E402
from quorum.core.tables import read_table  # noqa: E402
from quorum.prediction.find_nodules import LEAST, find_nodules  # noqa: E402
from quorum.samples.listing import read_rows  # noqa: E402
from quorum.sources.any_series import open_series  # noqa: E402
from quorum.tasks.detection.froc import hits  # noqa: E402
from quorum.tasks.detection.measures import COORDINATES_MM, TO_LUNA16  # noqa: E402

EXPERIMENT, THICK_MM = "reader_detection", 5.0


def describe(model: dict, scan, nodules) -> str:
    """Return the rank and probability of the first mark on a known nodule, and the other marks."""
    marks = find_nodules(model, scan, 0.0)
    is_hit = hits(marks[COORDINATES_MM].to_numpy(), nodules.rename(columns=TO_LUNA16)).any(1)
    place, others = is_hit.argmax(), (marks["probability"][~is_hit] >= LEAST).sum()
    found = f"rank {place + 1}, {marks['probability'][place]:.2f}" if is_hit.any() else "missed"
    return f"{scan.raster.geometry.spacing_mm[0]:.2f} mm: {found}, {others} others"


def main(study: Path, folder: Path):
    weights = read_model(READER / "detection.pt", "detection")["stage_weights"]
    rows = read_table(study / "score_experiment" / EXPERIMENT / "detections.csv", "detections")
    for row in read_rows(study / "list_samples" / "samples.parquet"):
        if row["is_copy"]:
            continue
        scans = [open_series(row["path"])[0]]
        write_resliced(folder / "thick.nii", scans[0], THICK_MM)
        scans.append(open_series(folder / "thick.nii")[0])
        known = rows[(rows["sample_id"] == row["sample_id"]) & (rows["subject"] == "nodule")]
        for (fold, seed), nodules in known.groupby(["fold", "seed"]):
            path = study / "train_model" / EXPERIMENT / f"fold{fold}_seed{seed}" / "model.pt"
            model = read_model(path, "detection") | {"stage_weights": weights}
            found = [describe(model, scan, nodules) for scan in scans]
            print(f"{row['sample_id']:<20}seed {seed}", *found, sep="    ", flush=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(sys.argv[1]), Path(temporary))
