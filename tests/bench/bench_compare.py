"""Benchmarks of `quorum compare`.

    python tests/bench/bench_compare.py monai --folder INTEROBS5
    python tests/bench/bench_compare.py nodules --results RESULTS

`monai` times all measures of one structure against MONAI's Dice, HD95 and ASSD on the whole grid.
`nodules` writes the masks of a study of LIDC-IDRI as files, and compares a quarter and then all of
them. It needs the study's tables up to select_nodules, and no images.
"""

import itertools
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import numpy as np
import pandas as pd
import tyro

from quorum.agreement.measuring import measure_structure
from quorum.agreement.settings import MeasuringConfig
from quorum.agreement.structure import DrawnStructure
from quorum.core.tables import read_table
from quorum.evaluation.reader_overlap import OVERLAP_MEASURES, drawn_nodules, overlap_rows
from quorum.images.folder.description import describe_folder
from quorum.images.folder.reading import read_masks
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume
from quorum.images.mask import Mask

TABLES = {
    "nodules": "select_nodules/nodules.csv",
    "series": "list_series/series.csv",
    "slices": "list_series/slices.parquet",
    "contours": "read_annotations/contours.parquet",
}
# A child's peak memory starts at its parent's, so a small process starts the command.
MEASURED_COMMAND = """
import resource, subprocess, sys
subprocess.run([sys.executable, "-m", "quorum", *sys.argv[1:]], check=True)
usage = resource.getrusage(resource.RUSAGE_CHILDREN)
print(f"{usage.ru_utime + usage.ru_stime:.1f} CPU s, ru_maxrss {usage.ru_maxrss}")
"""


def monai(folder: Path, structure: str = "GTV-1vis"):
    """Both start from arrays of the whole grid."""
    import torch
    from monai import metrics

    case = read_masks(describe_folder(folder, needs_images=False).cases[0], folder)
    arrays = {name: mask.to_array() for name, mask in case.drawn[structure].items()}

    started = time.process_time()
    masks = {name: Mask.of(array) for name, array in arrays.items()}
    rows = measure_structure(DrawnStructure(masks, {}, case.geometry), MeasuringConfig())
    ours_s = time.process_time() - started

    started = time.process_time()
    tensors = [torch.from_numpy(array[None, None]) for array in arrays.values()]
    options = {"include_background": True, "spacing": case.geometry.spacing_mm}
    theirs = [
        [
            metrics.compute_dice(*pair).item(),
            metrics.compute_hausdorff_distance(*pair, percentile=95, **options).item(),
            metrics.compute_average_surface_distance(*pair, symmetric=True, **options).item(),
        ]
        for pair in itertools.combinations(tensors, 2)
    ]
    theirs_s = time.process_time() - started

    ours = pd.DataFrame(rows["pairs"])[["dice", "hd95_mm", "assd_mm"]]
    print(
        pd.DataFrame(
            {"mean": ours.mean(), "largest difference": (ours - np.array(theirs)).abs().max()}
        )
    )
    print(f"CPU: {ours_s:.2f} s, MONAI {theirs_s:.1f} s, ratio {ours_s / theirs_s:.3f}")


def nodules(results: Path):
    """Print time and memory of the whole command, and its means beside the pipeline's."""
    drawn = drawn_nodules(
        **{name: read_table(results / file, name) for name, file in TABLES.items()}
    )
    for chosen in (drawn[::4], drawn):
        with tempfile.TemporaryDirectory() as folder:
            write_masks(chosen, Path(folder, "masks"))
            flags = ["compare", f"{folder}/masks", "--out-folder", f"{folder}/out"]
            print(f"{len(chosen)} nodules:", flush=True)
            subprocess.run([sys.executable, "-c", MEASURED_COMMAND, *flags], check=True)
            ours = pd.read_csv(f"{folder}/out/structures.csv").iloc[0]

    rows = pd.DataFrame(row for nodule in drawn for row in overlap_rows(nodule))
    by_nodule = rows.groupby(["kind", "sample_id"])[list(OVERLAP_MEASURES)].mean()
    pipeline = by_nodule.loc["pair"].mean()
    pipeline["dice_others"] = by_nodule.loc["against_others", "dice"].mean()
    print(pd.DataFrame({"compare": ours[pipeline.index], "pipeline": pipeline}))


def write_masks(drawn, folder: Path):
    for nodule in drawn:
        for number, mask in enumerate(nodule.rasterize()[0], start=1):
            path = folder / f"reader{number}" / f"{nodule.sample_id}.nii.gz"
            path.parent.mkdir(parents=True, exist_ok=True)
            padded = np.pad(mask, 2)
            write_volume(path, padded, Geometry.regular(padded.shape, nodule.spacing_mm))


if __name__ == "__main__":
    tyro.extras.subcommand_cli_from_dict({"monai": monai, "nodules": nodules})
