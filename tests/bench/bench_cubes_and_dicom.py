"""The same nodules from DICOM (the study `lidc`) and from ready-made cubes (the study `nodules`).

    python tests/bench/bench_cubes_and_dicom.py build/cubes_and_dicom

Both studies make their samples of a few patients, by their own rules. This compares the readers'
majority masks, and one model's Dice with them. Without --dicom and --cubes, it downloads 1 GB.
"""

import argparse
import json
import math
import subprocess
import sys
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.config.evaluation import PredictionConfig
from quorum.core.arrays import paste
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.learning.training.model_files import TrainedModel, load_model, pretrained_path
from quorum.metrics.overlap import dice
from quorum.results.prediction.predict import NoduleSegmenter

PATIENTS = [f"LIDC-IDRI-{number:04d}" for number in (1, 4, 5, 6, 7, 8, 10, 580)]
CENTER = ["x_mm", "y_mm", "z_mm"]


def make_samples(study: str, root: Path | None, workspace: Path) -> SampleSet:
    """Run a study of `PATIENTS` up to its only shard."""
    results = workspace.resolve() / study
    settings = {
        "pathvars": {"results": str(results)},
        "select_nodules": {"patients": PATIENTS},
        "plan_shards": {"num_shards": 1},
    }
    if root:
        settings["source"] = {"root": str(root.resolve())}
    shard = results / "make_samples" / "shard00.h5"
    config = [f"{name}={json.dumps(block)}" for name, block in settings.items()]
    command = [sys.executable, "-m", "quorum", "train", shard, "--study", study]
    subprocess.run([*command, "--config", *config], check=True)
    return open_shards([shard])


def measure(samples: SampleSet, model: TrainedModel) -> pd.DataFrame:
    """Return each nodule's majority mask's volume and centroid (LPS), and the model's Dice."""
    segmenter = NoduleSegmenter([model], samples, PredictionConfig())
    middle_vox = (np.array(samples.shape_vox) - 1) / 2
    rows = []
    for index in range(len(samples)):
        (majority,) = samples.consensus(index, "majority")
        (predicted,) = segmenter.segment_at(index, middle_vox[None])
        mask = paste(predicted.mask, predicted.box[:3], samples.shape_vox)
        center_lps_mm = samples.geometry(index).index_to_lps(np.argwhere(majority).mean(axis=0))
        volume_mm3 = majority.sum() * math.prod(samples.spacing_zyx_mm)
        rows.append([volume_mm3, *center_lps_mm, dice(mask, majority, if_empty=np.nan)])
    return pd.DataFrame(rows, samples.sample_id, ["volume_mm3", *CENTER, "dice"])


def compare(dicom: pd.DataFrame, cubes: pd.DataFrame) -> pd.DataFrame:
    """Return a row per nodule. One that only one of the studies has gets empty cells."""
    volume_ratio = cubes["volume_mm3"] / dicom["volume_mm3"]
    offsets_mm = cubes[CENTER] - dicom[CENTER]
    columns = {
        "dicom_mm3": dicom["volume_mm3"],
        "cube_mm3": cubes["volume_mm3"],
        "difference_percent": 100 * (volume_ratio - 1).abs(),
        "distance_mm": offsets_mm.apply(np.linalg.norm, axis=1),
        "dicom_dice": dicom["dice"],
        "cube_dice": cubes["dice"],
        "dice_difference": (cubes["dice"] - dicom["dice"]).abs(),
    }
    return pd.DataFrame(columns)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("workspace", type=Path, help="the folder for both studies' results")
    parser.add_argument("--dicom", type=Path, help="your copy of these patients' series")
    parser.add_argument("--cubes", type=Path, help="your copy of NODE21's cubes")
    parser.add_argument("--model", type=Path, default=pretrained_path("segmentation"))
    options = parser.parse_args()

    model = load_model(options.model, "segmentation")
    dicom = measure(make_samples("lidc", options.dicom, options.workspace), model)
    cubes = measure(make_samples("nodules", options.cubes, options.workspace), model)
    table = compare(dicom, cubes)
    in_both = table.dropna()
    print(pd.concat([table, in_both.agg(["mean", "max"])]).round(3).to_string())
    print(f"{len(in_both)} of {len(table)} nodules are in both studies")


if __name__ == "__main__":
    main()
