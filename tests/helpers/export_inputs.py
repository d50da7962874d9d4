"""Results folders with all that exports need: checked series, cubes, and one run's predictions.

Example:
    results = phantom_results(tmp_path)  # two phantom series: rotated in plane, and uneven
"""

import shutil
import subprocess
from pathlib import Path

import numpy as np
from annotation_factory import real_tables
from needs import RealData, require
from phantom_inputs import write_inputs
from prediction_factory import write_predicted_masks
from sample_steps import make_cubes, write_assignment
from shard_factory import make_consensus

from quorum.config.cohort import CohortConfig
from quorum.core.tables import read_table
from quorum.data.samples.shards import SampleSet
from quorum.images.settings import ImageChecksConfig
from scripts.download.check_images import check_images
from scripts.download.find_images import find_images
from scripts.download.simulate_images import simulate_images
from scripts.filter.select_nodules import select_nodules

ROTATED = "LIDC-IDRI-0262"
"""A patient whose rows and columns run backwards."""
UNEVEN = "LIDC-IDRI-0002"
"""A patient whose slices have a longer step outside the nodule."""
EXPERIMENT = "moved"

_PHANTOM_SCANS = [
    {
        "patient_id": ROTATED,
        "pixel_mm": 0.7,
        "thickness_mm": 2.5,
        "z_mm": np.arange(-340, -100, 2.5),
        "nodules": [{"row": 300, "column": 130, "z_mm": -200.0, "radius_mm": 7.0}],
    },
    {
        "patient_id": UNEVEN,
        "pixel_mm": 0.7,
        "thickness_mm": 2.5,
        "z_mm": np.concatenate([np.arange(-300, -210, 2.0), np.arange(-206, -150, 2.0)]),
        "nodules": [{"row": 220, "column": 150, "z_mm": -222.0, "radius_mm": 6.0}],
    },
]


def phantom_results(folder: Path) -> Path:
    """Return the results folder of two phantom series, with one nodule each."""
    inputs = write_inputs(folder, _PHANTOM_SCANS)
    files = folder / "files.csv"
    simulate_images(**inputs, out_folder=folder / "images", out_files=files)
    return _write_results(folder / "results", **inputs, files=files, root=None)


def real_results(folder: Path, real_data: RealData) -> Path:
    """Return the results folder of the only real DICOM series."""
    tables = real_tables()
    root = real_data / "lidc-dicom"
    files = folder / "files.csv"
    find_images(
        root=root,
        series=tables["series"],
        out_files=files,
        out_unused=folder / "unused.csv",
        threads=1,
    )
    shared = {"series": tables["series"], "slices": tables["slices"], "files": files}
    select_nodules(
        nodules=tables["nodules"],
        **shared,
        out_nodules=folder / "selected.csv",
        out_attrition=folder / "attrition.csv",
        config=CohortConfig(num_patients=None),
    )
    nodules = read_table(folder / "selected.csv", "nodules")
    assignment = write_assignment(folder / "assignment.parquet", nodules, tables["contours"])
    return _write_results(folder / "results", assignment=assignment, root=root, **shared)


def write_predictions(
    results: Path, cubes: SampleSet, probability: float = 0.9, experiment: str = EXPERIMENT
) -> None:
    """Write a run that predicts the readers' majority, two voxels towards the patient's left."""
    probabilities = []
    for index in range(len(cubes)):
        (majority,) = cubes.consensus(index, "majority")
        probabilities.append([probability * np.roll(majority, 2, axis=2)])
    path = results / "predict_samples" / experiment / "fold0_seed0.h5"
    write_predicted_masks(path, cubes, probabilities, experiment=experiment)


def check_valid(folder: Path, num_files: int) -> None:
    """Check that a folder has this many DICOM SEG and SR, and that dciodvfy finds no error."""
    require(shutil.which("dciodvfy") is not None, "dciodvfy (Debian's dicom3tools)")
    paths = sorted(folder.rglob("*.dcm"))
    assert len(paths) == num_files
    for path in paths:
        result = subprocess.run(["dciodvfy", path], capture_output=True, text=True)
        lines = (result.stdout + result.stderr).splitlines()
        kind = "Segmentation" if path.name.endswith("seg.dcm") else "Comprehensive3DSR"
        assert kind in lines  # dciodvfy prints the kind of object that it has recognised
        assert [line for line in lines if line.startswith("Error")] == []


def _write_results(
    results: Path, *, assignment: Path, series: Path, slices: Path, files: Path, root: Path | None
) -> Path:
    """Check the series, cut the cubes, and write one run's predictions; return `results`.

    The other arguments are those of check_images. Without a `root`, the images are phantoms.
    """
    issues = results / "check_images" / "shard00.csv"
    checked_slices = issues.with_suffix(".parquet")
    check_images(
        assignment=assignment,
        files=files,
        series=series,
        slices=slices,
        root=root,
        out_issues=issues,
        out_slices=checked_slices,
        out_headers=issues.with_suffix(".headers.parquet"),
        config=ImageChecksConfig(),
    )
    cubes = make_cubes(
        results / "make_samples",
        assignment,
        kind="local" if root else "phantom",
        root=root,
        issues=issues,
        slices=checked_slices,
    )
    make_consensus([results / "make_samples/shard00.h5"])
    write_predictions(results, cubes)
    return results
