"""Cubes of real files: mask positions in 706 volumes, the kernel, one full DICOM series."""

import functools
import json

import check_images
import find_images
import numpy as np
import pytest
import select_nodules
from annotation_factory import real_tables
from image_tables import arguments
from sample_steps import make_cubes, write_plan

from quorum.core.tables import read_table
from quorum.images.geometry import flip_array
from quorum.images.contours import contours_by_annotation
from quorum.images.resampling import resample_image
from quorum.images.scans import choose_scan, scans_of
from quorum.samples.reader_masks import rasterize_readers

CRITERIA = {
    "min_annotations": 3,
    "max_annotations": 4,
    "min_diameter_mm": None,
    "max_diameter_mm": None,
    "max_slice_thickness_mm": None,
    "num_patients": None,
    "patients": [],
    "held_out_in": None,
    "seed": 0,
}


def make_chain(folder, root, volumes: str) -> dict:
    """Run the rules up to check_images on real files; return the paths of their tables."""
    tables = {f"--{name}": path for name, path in real_tables().items()}
    series, slices = ({name: tables[name]} for name in ("--series", "--slices"))
    found = {
        "files": folder / "files.csv",
        "nodules": folder / "nodules.csv",
        "plan": folder / "plan.parquet",
        "findings": folder / "findings.csv",
        "places": folder / "slices.parquet",
        "contours": tables["--contours"],
        "root": root,
    }
    find_images.main(
        arguments(
            series,
            {"--root": root, "--volumes": volumes, "--threads": 1},
            {"--out-files": found["files"], "--out-unused": folder / "unused.csv"},
        )
    )
    select_nodules.main(
        arguments(
            {"--nodules": tables["--nodules"], "--files": found["files"]},
            {"--criteria": json.dumps(CRITERIA), "--out-nodules": found["nodules"]},
            {"--out-attrition": folder / "attrition.csv"},
            series,
            slices,
        )
    )
    nodules = read_table(found["nodules"], "nodules")
    write_plan(found["plan"], nodules, found["contours"])
    check_images.main(
        arguments(
            {"--plan": found["plan"], "--files": found["files"], "--root": root},
            {"--out-findings": found["findings"], "--out-slices": found["places"]},
            series,
            slices,
        )
    )
    return found


@pytest.fixture(scope="module")
def volumes(real_data, tmp_path_factory):
    """The tables of the 706 real volumes."""
    return make_chain(tmp_path_factory.mktemp("volumes"), real_data, "lidc-vois/volumes.csv")


@pytest.fixture(scope="module")
def dicom(real_data, tmp_path_factory):
    """The tables of the only full DICOM series."""
    return make_chain(tmp_path_factory.mktemp("dicom"), real_data / "lidc-dicom", "")


def extract(chain, folder, plan=None):
    """Run make_samples on these tables; return the cubes."""
    inputs = {"findings": chain["findings"], "slices": chain["places"], "root": chain["root"]}
    cubes = make_cubes(folder, plan or chain["plan"], **inputs)
    assert len(read_table(folder / "shard00.dropped.csv", "dropped_samples")) == 0
    return cubes


def scans_by_path(chain) -> dict:
    """Return the scan of every volume file, by its path."""
    places = read_table(chain["places"], "series_slices")
    scans = {}
    for _, rows in places.groupby("series_uid"):
        scans.update({scan.first_row["path"]: scan for scan in scans_of(rows, str(chain["root"]))})
    return scans


def placed(native, geometry) -> np.ndarray:
    """Return the union of the readers' masks on a scan's raster."""
    whole = np.zeros(geometry.shape, bool)
    first = [
        round((own.centers_mm[0] - axis.centers_mm[0]) / axis.spacing_mm)
        for own, axis in zip(native.geometry.axes, geometry.axes, strict=True)
    ]
    for index in np.argwhere(native.readers) + first:
        whole[tuple(index)] = True  # raises if the readers' voxels extend beyond the volume
    return whole


@pytest.mark.slow
def test_every_real_mask_is_the_union_of_its_readers_voxel_for_voxel(volumes, real_data):
    import pandas as pd
    import SimpleITK as sitk

    listed = pd.read_csv(real_data / "lidc-vois" / "volumes.csv", dtype=str)
    outlines = contours_by_annotation(read_table(volumes["contours"], "contours"))
    scans = scans_by_path(volumes)
    equal = flipped = 0
    for row in listed.itertuples():
        raster = scans[f"lidc-vois/images/{row.file}"].raster
        own = [outlines[name] for name in row.annotation_ids.split()]
        native = rasterize_readers(own, raster, margin_mm=1.0)
        mask = sitk.GetArrayFromImage(sitk.ReadImage(str(real_data / "lidc-vois/masks" / row.file)))
        equal += np.array_equal(placed(native, raster.geometry), mask > 0)
        flipped += raster.geometry.direction[0, 0] < 0
    # The folder's README counts 22 flipped ones and names patient 0796, who has no volume there.
    assert (len(listed), equal, flipped) == (706, 706, 20)


def kernel_value(scan, cube, index) -> float:
    """Return the HU of one voxel of a cube by the documented kernel, without matrices or boxes."""
    geometry = scan.raster.geometry
    lps = cube["origin"] + np.array(index[::-1], float)
    hu, is_padding = whole_of(scan)
    total = weight = 0.0
    source = geometry.along_axes_mm(lps)
    lists = []
    for axis, place in zip(geometry.axes, source, strict=True):
        half = max(axis.spacing_mm, 1.0)
        distance = np.abs(axis.centers_mm - place)
        near = [(k, 1 - distance[k] / half) for k in np.flatnonzero(distance < half)]
        lists.append(near)
    for k, weight_z in lists[0]:
        for i, weight_y in lists[1]:
            for j, weight_x in lists[2]:
                if not is_padding[k, i, j]:
                    weight += weight_z * weight_y * weight_x
                    total += weight_z * weight_y * weight_x * hu[k, i, j]
    return total / weight


@functools.cache
def whole_of(scan):
    """Return all HU and padding of a scan; for long series, only around the middle."""
    return scan.read([(0, len(axis)) for axis in scan.raster.geometry.axes])


def assert_kernel(cubes, chain, num_voxels: int):
    """Compare random covered voxels of every cube with the simple implementation of the kernel."""
    places = read_table(chain["places"], "series_slices")
    plan = read_table(chain["nodules"], "nodules").set_index("sample_id")
    generator = np.random.default_rng(0)
    worst = 0.0
    for index in range(len(cubes)):
        rows = places[places["series_uid"] == cubes.series_uid[index]]
        nodule = plan.loc[cubes.sample_id[index]]
        scan = choose_scan(scans_of(rows, str(chain["root"])), nodule)
        covered = np.argwhere(cubes.coverage(index))
        image = cubes.image(index)[0]
        for voxel in generator.choice(covered, num_voxels):
            wanted = kernel_value(scan, {"origin": cubes.origin_lps_mm[index]}, voxel)
            worst = max(worst, abs(image[tuple(voxel)] - wanted))
    assert worst <= 1.0
    print(f"largest difference from the kernel: {worst:.3f} HU over {len(cubes)} cubes")


@pytest.mark.slow
def test_hu_are_the_stated_kernel_applied_to_the_volumes(volumes, tmp_path):
    plan = read_table(volumes["nodules"], "nodules")
    flipped = {scan.first_row["series_uid"] for scan in scans_by_path(volumes).values()
               if scan.raster.geometry.direction[0, 0] < 0}  # fmt: skip
    is_flipped = plan["series_uid"].isin(flipped)
    chosen = plan[is_flipped.to_numpy() | (np.arange(len(plan)) % 35 == 0)]
    plan = write_plan(tmp_path / "plan.parquet", chosen, volumes["contours"])
    cubes = extract(volumes, tmp_path, plan)
    assert len(cubes) == len(chosen) > 35
    assert_kernel(cubes, volumes, 40)


def test_one_whole_dicom_series_gives_its_cube(dicom, tmp_path):
    cubes = extract(dicom, tmp_path)
    assert cubes.annotation_ids.tolist() == ["84 85 86 87"]
    assert cubes.data_kind == "scan"
    assert cubes.coverage(0).all()
    assert cubes.num_readers.tolist() == [4]
    voxels = [(cubes.readers(0)[0] >> k & 1).sum() for k in range(4)]
    assert np.abs(voxels - cubes.volume_native_mm3[0, :4]).max() <= 0.5
    inside = cubes.image(0)[0][np.bitwise_count(cubes.readers(0)[0]) >= 2]
    assert inside.mean() > -200  # a solid nodule in lung
    assert_kernel(cubes, dicom, 200)


@pytest.mark.slow
def test_real_volumes_on_their_own_points_are_themselves(volumes):
    for scan in list(scans_by_path(volumes).values())[::70]:
        hu, is_padding = whole_of(scan)
        flips = scan.raster.geometry.canonical_flips()
        geometry = scan.raster.geometry.flipped(flips)
        hu, is_padding = flip_array(hu, flips), flip_array(is_padding, flips)
        image, coverage = resample_image(hu, is_padding, geometry, geometry)
        assert np.array_equal(coverage > 0, ~is_padding)
        assert np.array_equal(image[~is_padding], np.round(hu[~is_padding]))
