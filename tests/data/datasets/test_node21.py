"""Readers' contours are placed in NODE21's cubes exactly, or not at all."""

from collections import Counter
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from sample_steps import cube_of
from workflow_copy import copy_project, reuse_annotations, snakemake

from quorum.chest.rating_scales import RATINGS
from quorum.config.samples import SamplesConfig
from quorum.core.errors import Dropped
from quorum.data.datasets.lidc.nodules import with_benchmark_parts
from quorum.data.datasets.node21.cubes import (
    LUNA16_NODULES,
    NoduleInCube,
    PlacedSeries,
    SeriesGrid,
    place_series,
    read_nodule,
)
from quorum.data.datasets.node21.placement import EquivalentSphere, find_origin, mean_centroid
from quorum.data.download.node21 import read_checksums, series_of
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.source import DATASETS
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume

GRID_POINT_MM = np.array([10.3, 20.6])
ANNOTATED = EquivalentSphere(100, 200, -50, 8)
PUBLISHED = EquivalentSphere(-60.6, 29.5, -50.1, 8.2)


def square_in_cube(folder: Path, sign: int = 1, first_z_mm: float = 0) -> NoduleInCube:
    """Return a nodule of 9 x 9 x 3 mm, of 0 HU in -900 HU. With `sign` -1, x and y run back."""
    direction = np.diag([sign, sign, 1.0])
    voxels = np.full((50, 50, 50), -900, np.int16)
    voxels[24:27, 20:29, 22:31] = 0
    origin_mm = (-7.3 + sign * 100, 4.6 + sign * 200, first_z_mm)
    path = folder / "1.2_dcm_0.mha"
    write_volume(path, voxels, Geometry.regular(voxels.shape, (1, 1, 1), origin_mm, direction))
    # The ring of pixels just outside the nodule.
    steps = np.arange(10)
    rows = np.concatenate([np.zeros(10, int), steps, np.full(10, 10), 10 - steps])
    columns = np.roll(rows, 10)
    ring = ((219 + rows).tolist(), (121 + columns).tolist())
    return NoduleInCube(
        center_row_px=224,
        center_column_px=126,
        center_z_mm=25,
        min_row=219,
        max_row=229,
        min_column=121,
        max_column=131,
        min_z_mm=24,
        max_z_mm=26,
        sample_id="nodule",
        patient_id="patient",
        series_uid="1.2",
        annotation_ids=["1"],
        diameter_mm=9,
        ratings={name: [3] for name in RATINGS},
        median_ratings={},
        reader_status=[],
        plain_contours=[[(z_mm, True, *ring) for z_mm in (24.0, 25.0, 26.0)]],
        path=str(path),
        series_grid=SeriesGrid([-7.3, 4.6], direction.tolist(), 1.0, list(range(60))),
    )


def test_each_series_with_a_nodule_in_luna16_has_cubes():
    cubes = Counter(map(series_of, read_checksums()))
    assert set(cubes) >= set(pd.read_csv(LUNA16_NODULES)["series_uid"])
    assert cubes.total() == 1186


def test_the_origin_is_rounded_to_the_cubes_grid():
    assert find_origin([PUBLISHED], [ANNOTATED], GRID_POINT_MM) == pytest.approx([-160.7, -170.4])


def test_twins_on_one_slice_are_told_apart_if_both_are_published():
    published = [PUBLISHED._replace(x_mm=-20.6), PUBLISHED]
    annotated = [ANNOTATED, ANNOTATED._replace(x_mm=140)]
    assert find_origin(published, annotated, GRID_POINT_MM) == pytest.approx([-160.7, -170.4])
    with pytest.raises(Dropped, match="more than one way"):
        find_origin([PUBLISHED], annotated, GRID_POINT_MM)


@pytest.mark.parametrize("change", [{"x_mm": 99.6}, {"z_mm": -49}, {"diameter_mm": 12}])
def test_a_doubtful_origin_is_not_guessed(change):
    with pytest.raises(Dropped, match="closely enough"):
        find_origin([PUBLISHED], [ANNOTATED._replace(**change)], GRID_POINT_MM)


def cut(nodule):
    source = DATASETS.parse({"kind": "node21"})
    return cube_of(source, ListedSample("a", "P1", nodule), SamplesConfig())


@pytest.mark.parametrize("sign", [1, -1])
def test_the_mask_is_on_the_nodule_and_the_image_is_not_blurred(sign, tmp_path):
    nodule = square_in_cube(tmp_path, sign)
    assert mean_centroid(nodule.contours) == pytest.approx([126, 224, 25])
    sample = cut(nodule)
    assert np.array_equal(sample.image, np.where(sample.readers, 0, -900))
    assert sample.coverage.sum() == 40 * 50 * 50
    assert not sample.labels["is_truncated"]


def test_a_nodule_that_leaves_its_cube_is_marked(tmp_path):
    nodule = square_in_cube(tmp_path, first_z_mm=25)
    assert cut(nodule).labels["is_truncated"]


def test_a_damaged_cube_is_dropped_by_name(tmp_path):
    damaged = tmp_path / "1.2_dcm_1.mha"
    damaged.write_text("no image")
    with pytest.raises(Dropped, match=damaged.name):
        read_nodule(replace(square_in_cube(tmp_path), path=str(damaged)), SamplesConfig())


def test_patients_keep_their_part_of_the_benchmark():
    samples = [ListedSample("a", "LIDC-IDRI-0001"), ListedSample("b", "LIDC-IDRI-0002")]
    assert [sample.published_part for sample in with_benchmark_parts(samples)] == ["fold4", None]


@pytest.mark.slow
def test_no_real_series_gets_a_wrong_origin(real_data, real_cubes, tmp_path):
    """The true origins are those of the series' DICOM files."""
    project = copy_project(tmp_path / "project")
    reuse_annotations(project)
    run = snakemake(project, "--cores", "1", "results/group_annotations/nodules.csv")
    assert run.returncode == 0
    paths = DATASETS.parse({"kind": "node21"}).listing_tables
    tables = {name: project / "results" / path for name, path in paths.items()}
    known = pd.read_csv(real_data / "lidc-vois/volumes.csv").groupby("series_uid").first()

    outcomes = place_series(tables, real_cubes, list(known.index))
    placed = {
        uid: outcome for uid, outcome in outcomes.items() if isinstance(outcome, PlacedSeries)
    }
    assert len(placed) >= 0.98 * len(known)
    true_mm = known.loc[list(placed), ["series_origin_x_mm", "series_origin_y_mm"]]
    assert np.allclose([outcome.grid.origin_mm for outcome in placed.values()], true_mm, atol=0.01)
