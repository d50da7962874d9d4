"""Search the original files of a study's samples for nodules, as `quorum read` does.

The study's resampled images won't do: the same detector gives other false positives in them.
"""

import math
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.chest.series.opening import open_series
from quorum.core.errors import InputError
from quorum.core.logs import progress
from quorum.data.datasets.node21.cubes import open_cube
from quorum.data.samples.listing import read_listing
from quorum.data.samples.sample import ListedSample
from quorum.images.geometry import Geometry
from quorum.learning.tasks.detection.measures import COORDINATES_MM
from quorum_ct_reader.candidates.nodules import NoduleCandidate, find_nodules, search_region
from quorum_ct_reader.datasets.cubes_and_lungs.images import MarkedImage
from quorum_ct_reader.models.metadata import DetectionMetadata
from quorum_ct_reader.models.network import Network

_SAMPLE_COLUMNS = ["sample_id", "patient_id", "is_cube", "fold", "seed"]


def search_again(
    detections: pd.DataFrame, detector: Network[DetectionMetadata], results: Path
) -> pd.DataFrame:
    """Return a run's detections, with an exported detector's candidates in place of its own.

    Args:
        detections: The run's rows of the table `detections`. The result has no `outcome`.
        detector: The run's model. Its threshold is ignored.
        results: The folder of its study, whose source is `cubes_and_lungs`.

    Raises:
        InputError: If a scan's files are gone.
    """
    listing = read_listing(results / "list_samples/samples.parquet")
    listed = {sample.sample_id: sample for sample in listing}
    scored = detections[_SAMPLE_COLUMNS].drop_duplicates()
    rows = []
    for sample_id in progress(scored["sample_id"].tolist(), "samples"):
        for candidate in _search(detector, listed[sample_id], results):
            rows.append([sample_id, *candidate.center_lps_mm, candidate.probability])
    candidates = pd.DataFrame(rows, columns=["sample_id", *COORDINATES_MM, "probability"])
    candidates = candidates.merge(scored).assign(subject="network")
    others = detections[detections["subject"] != "network"].drop(columns="outcome")
    return pd.concat([others, candidates], ignore_index=True)


def search_cube(detector: Network[DetectionMetadata], path: Path) -> list[NoduleCandidate]:
    """Return all candidates in a cube. A detector at 1 mm gets the cube's own voxels."""
    cube = open_cube(path)
    cube_grid = cube.geometry.canonical()
    stride = detector.metadata.map_spacing_mm / cube_grid.spacing_mm[0]
    shape = [math.ceil(side / stride) for side in cube_grid.shape]
    origin_lps_mm = cube_grid.index_to_lps([(stride - 1) / 2] * 3)
    spacing_mm = [detector.metadata.map_spacing_mm] * 3
    grid = Geometry.regular(shape, spacing_mm, origin_lps_mm, cube_grid.direction)
    return search_region(detector, cube, np.ones(shape, bool), grid, min_probability=0)


def _search(
    detector: Network[DetectionMetadata], sample: ListedSample, results: Path
) -> list[NoduleCandidate]:
    recipe = sample.recipe_as(MarkedImage)
    if recipe.nodule:
        return search_cube(detector, recipe.path)
    path = _downloaded_folder(sample.series_uids[0], results) if sample.series_uids else recipe.path
    return find_nodules(detector, open_series(path), min_probability=0)


def _downloaded_folder(series_uid: str, results: Path) -> Path:
    for folder in results.glob("download_images/*/*"):
        if folder.name == series_uid:
            return folder
    raise InputError(
        f"the series {series_uid} is no longer in {results / 'download_images'}",
        "the DICOM files of the scans that the detector was scored on",
        "download them again: repeat the command that trained the detector, with "
        "source.keep_dicom: true in the config file and the flag --forcerun download_images",
    )
