"""Masks to export, from a run and from the readers' consensus, with their measurements."""

from typing import NamedTuple

import numpy as np
from scipy import ndimage
from scipy.spatial.distance import pdist

from quorum.core.errors import InputError
from quorum.core.run_files import run_file, run_name, some_shards
from quorum.prediction.prediction_files import Predictions
from quorum.samples.series_masks import grid_of, join_boxes, scan_around, to_series
from quorum.samples.shards import open_shards


class Subject(NamedTuple):
    """The source of a mask: a label of at most 64 characters, and how it was made."""

    label: str
    algorithm: str
    is_automatic: bool = False  # nobody drew an outline or clicked on the nodule


class RunMasks:
    """The nodules of one run in a results folder, with their masks on the cubes' grids."""

    def __init__(self, results, experiment: str, *, fold: int, seed: int, consensus: str):
        path = run_file(results, "predict_samples", experiment, name=f"{run_name(fold, seed)}.h5")
        self.cubes = open_shards(some_shards(results, "make_samples", ".h5"))
        self.run, self.consensus = Predictions(path), consensus
        self.nodules = self.run.sample_id
        self.row_of = dict(zip(self.nodules, self.run.indices_in(self.cubes), strict=True))
        self.patient_of = {name: self.cubes.patient_id[k] for name, k in self.row_of.items()}
        self.series_of = {name: self.cubes.series_uid[k] for name, k in self.row_of.items()}
        self.mark = "PHANTOM " if self.cubes.data_kind == "phantom" else ""
        run = f"{self.run.experiment} fold {self.run.fold} seed {self.run.seed}"
        if num_members := self.run.attributes.get("num_members"):
            run = f"{self.run.experiment}, {num_members} runs together"
        self.subjects = [
            Subject(f"{self.mark}consensus of readers", f"consensus {consensus}"),
            Subject(f"{self.mark}{run}"[:64], run),
        ]

    def masks(self, sample_id: str) -> list:
        """Return the subjects' masks on the cube's grid, within the covered region: bool."""
        k = self.row_of[sample_id]
        covered = self.cubes.coverage(k) > 0
        consensus = self.cubes.consensus(k, self.consensus)[0]
        return [consensus & covered, self.run.masks(sample_id, self.run.central[0]) & covered]

    def chosen(self, wanted) -> list:
        """Return the nodules to export: all, or those requested by id or patient."""
        found = [n for n in self.nodules if not wanted or {n, self.patient_of[n]} & set(wanted)]
        unknown = set(wanted or ()) - set(self.nodules) - set(self.patient_of.values())
        if unknown:
            raise InputError(
                f"{self.run.path} has no nodule or patient {min(unknown)}",
                f"some of its {len(self.nodules)} nodules, such as {self.nodules[:1]}",
                "correct --nodules, or choose the fold that contains it",
            )
        return found


def place_masks(source: RunMasks, sample_id: str, slices):
    """Return a nodule's masks in their common box of the series, its start, and the Scan."""
    cube = grid_of(source.cubes, source.row_of[sample_id])
    scan = scan_around(slices[slices["series_uid"] == source.series_of[sample_id]], cube)
    series = scan.raster.geometry
    found = [to_series(mask, cube, series) for mask in source.masks(sample_id)]
    return *join_boxes(found), scan


def mask_rows(source, sample_id: str, placed) -> list:
    """Return the rows of `exported_masks` for a nodule from `place_masks`, one per subject."""
    masks, start, scan = placed
    axes = scan.raster.geometry.axes
    extents = axes[0].extents_mm[start[0] : start[0] + masks.shape[1]]
    spacing = (axes[1].spacing_mm, axes[2].spacing_mm)
    size = extents[:, None, None] * spacing[0] * spacing[1]
    triples = zip(source.subjects, masks, source.masks(sample_id), strict=True)
    return [
        {
            "sample_id": sample_id,
            "patient_id": source.patient_of[sample_id],
            "series_uid": source.series_of[sample_id],
            "subject": subject.label,
            "num_voxels": int(mask.sum()),
            "volume_mm3": float((mask * size).sum()),
            "volume_cube_mm3": float(on_cube.sum() * source.cubes.spacing_mm**3),
            "long_axis_mm": long_axis_mm(mask, spacing),
            "data_kind": source.cubes.data_kind,
        }
        for subject, mask, on_cube in triples
    ]


def long_axis_mm(mask, spacing_mm) -> float:
    """Return the largest distance between two voxel centres in a slice, mm; 0 for single voxels."""
    longest = 0.0
    for plane in mask:
        places = np.argwhere(plane & ~ndimage.binary_erosion(plane)) * np.asarray(spacing_mm)
        if len(places) > 1:
            longest = max(longest, float(pdist(places).max()))
    return longest
