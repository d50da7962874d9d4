"""Detection in any chest CT."""

import math

import numpy as np
import pytest

from quorum.chest.peaks import MAX_CANDIDATES
from quorum.chest.series.opening import open_series
from quorum.data.datasets.node21.cubes import open_cube
from quorum.data.samples.context import ReadContext
from quorum.data.samples.source import DATASETS
from quorum.images.geometry import Geometry, whole_geometry
from quorum.images.image_files import write_volume
from quorum.learning.tasks.detection.candidates import blob_map
from quorum_ct_reader.candidates import nodules as finder
from quorum_ct_reader.models.loading import load_models

SPACING_MM = (2.0, 2.0, 2.0)


@pytest.mark.slow
def test_nodules_are_found_in_a_volume_in_the_patients_coordinates(tmp_path, monkeypatch):
    """One of the five best candidates is in the largest nodule. A box is z0 y0 x0 z1 y1 x1."""
    source = DATASETS.parse({"kind": "phantom_lungs", "num_scans": 1, "num_nodules": 4})
    phantom = source.read_sample(source.list_samples({})[0], ReadContext())
    write_volume(tmp_path / "scan.nii.gz", phantom.image[0], phantom.geometry, "PHANTOM")
    scan = open_series(tmp_path / "scan.nii.gz")

    model = load_models().detection
    model._metadata = model.metadata.replace(spacing_mm=SPACING_MM[0], output_stride=1)
    monkeypatch.setattr(model, "run", lambda image_hu: blob_map(image_hu[0], SPACING_MM)[None])

    candidates = finder.find_nodules(model, scan, min_probability=0.0)
    probabilities = [candidate.probability for candidate in candidates]
    assert probabilities == sorted(probabilities, reverse=True)
    # A candidate whose probability equals the minimum is kept.
    assert len(finder.find_nodules(model, scan, min_probability=probabilities[5])) == 6

    boxes = phantom.labels["nodules"]
    heights_vox = boxes[:, 3] - boxes[:, 0]
    largest = boxes[heights_vox.argmax()]
    # A box's end is exclusive, hence the -1.
    center_mm = phantom.geometry.index_to_lps((largest[:3] + largest[3:] - 1) / 2)
    radius_mm = (largest[3] - largest[0]) * SPACING_MM[0] / 2
    positions_mm = np.array([candidate.center_lps_mm for candidate in candidates[:5]])
    assert np.linalg.norm(positions_mm - center_mm, axis=1).min() < radius_mm


@pytest.mark.slow
def test_the_local_detector_finds_a_ball_between_two_slabs_as_in_one_pass(tmp_path, monkeypatch):
    slab_vox = 64
    geometry = Geometry.regular((2 * slab_vox - 2, 42, 46), (1, 1, 1), (-30, 10, 200))
    center_vox = (slab_vox - 1, 20, 25)
    distances_mm = np.linalg.norm(np.stack(np.indices(geometry.shape), -1) - center_vox, axis=-1)
    image_hu = np.interp(distances_mm, [3, 5], [40, -850]).astype(np.int16)
    write_volume(tmp_path / "lung.nii.gz", image_hu, geometry, "PHANTOM")
    grid = whole_geometry(geometry, 2)
    scan = open_cube(tmp_path / "lung.nii.gz")
    arguments = (load_models().detection, scan, np.ones(grid.shape, bool), grid)

    (at_once,) = finder.search_region(*arguments)
    monkeypatch.setattr(finder, "MAX_SLAB_VOXELS", image_hu[:slab_vox].size)
    (in_slabs,) = finder.search_region(*arguments)
    assert math.dist(in_slabs.center_lps_mm, geometry.index_to_lps(center_vox)) < 0.8
    assert in_slabs.center_lps_mm == pytest.approx(at_once.center_lps_mm, abs=1e-3)
    assert in_slabs.probability == pytest.approx(at_once.probability, abs=1e-6)


@pytest.mark.slow
def test_more_nodules_than_the_second_stage_classifies_fill_the_list_of_candidates(tmp_path):
    """343 balls on a lattice. A full list makes the reading say that there may be more."""
    period_mm = 24
    geometry = Geometry.regular([7 * period_mm] * 3, (1, 1, 1))
    distances_mm = np.linalg.norm(np.indices(geometry.shape) % period_mm - period_mm / 2, axis=0)
    image_hu = np.interp(distances_mm, [3, 5], [40, -850]).astype(np.int16)
    write_volume(tmp_path / "lung.nii.gz", image_hu, geometry, "PHANTOM")
    grid = whole_geometry(geometry, 2)
    scan = open_cube(tmp_path / "lung.nii.gz")

    detections = finder.search_region(
        load_models().detection, scan, np.ones(grid.shape, bool), grid
    )

    assert len(detections) == MAX_CANDIDATES
    centers_mm = np.array([candidate.center_lps_mm for candidate in detections])
    np.testing.assert_allclose(centers_mm % period_mm, period_mm / 2, atol=1)
