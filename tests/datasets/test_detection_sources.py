"""The data sets for detection: phantom lungs, whole scans, and nodules pasted into real lungs."""

import shutil
from pathlib import Path
from unittest import mock

import numpy as np
import pandas as pd
import pytest
from dicom_factory import write_series

from quorum.config.source import DATASETS
from quorum.core.errors import Dropped, InputError
from quorum.datasets.lidc_scans import ScanRecipe
from quorum.datasets.lidc_scans.labels import listed_nodules
from quorum.datasets.lidc_scans.scans import read_lung_scan
from quorum.datasets.pasted_nodules.donors import choose_donors
from quorum.images import dicom_pixels, volume_files
from quorum.images.geometry import Geometry
from quorum.images.lungs import fill_sides, find_lungs
from quorum.images.scans import ScanIndex
from quorum.samples.context import ReadContext
from quorum.samples.sample import ListedSample

VOXEL_MM3 = 8
# The centre of annotation 84 in pylidc, in LIDC-IDRI-0001.
OWN_NODULE_LPS_MM = (55.5, 85.6, -116.25)


def pasted_nodules(root, **settings):
    block = {"kind": "pasted_nodules", "root": str(root), "volumes": "lidc-vois/volumes.csv"}
    return DATASETS.parse(block | settings)


def read(source, listed):
    return source.read_sample(listed, ReadContext())


def center_voxel(box):
    return tuple(((box[:3] + box[3:]) / 2).astype(int))


def voxel_at(sample, point_lps_mm):
    return tuple(sample.geometry.lps_to_index(point_lps_mm).round().astype(int))


def test_a_phantom_has_lungs_and_nodules_where_it_says():
    source = DATASETS.parse({"kind": "phantom_lungs", "num_scans": 1, "num_nodules": 4})
    (listed,) = source.list_samples({})
    phantom = read(source, listed)
    image = phantom.image[0]
    lungs = phantom.readers[0] > 0
    assert source.measure(listed).shape_vox == image.shape
    assert 3e6 < lungs.sum() * VOXEL_MM3 < 9e6
    assert len(phantom.labels["nodules"]) > 0
    for box in phantom.labels["nodules"]:
        assert lungs[center_voxel(box)]
        assert image[center_voxel(box)] > np.median(image[lungs]) + 150


def test_a_scan_without_lungs_is_one_sentence():
    with pytest.raises(InputError, match="no lungs were found"):
        find_lungs(np.full((40, 60, 60), 30, np.int16), (2.0, 2.0, 2.0))


def test_a_mass_at_the_wall_is_inside_the_filled_lungs():
    z, y, x = np.indices((40, 90, 120))
    lungs = ((abs(x - 60) - 28) / 22) ** 2 + ((y - 45) / 35) ** 2 + ((z - 20) / 30) ** 2 < 1
    mass = (x - 8) ** 2 + (y - 45) ** 2 + (z - 20) ** 2 < 15**2
    trachea = (x - 60) ** 2 + (y - 45) ** 2 < 2**2
    filled = fill_sides((lungs & ~mass) | trachea, middle=60)
    assert filled[lungs].mean() > 0.97
    assert not filled[:, 20:70, 56:59].any(), "nothing between the lungs"


@pytest.mark.slow
def test_a_scan_that_can_not_be_used_is_dropped_with_its_reason(tmp_path):
    write_series(tmp_path / "scan", [0.0, 1.0, 5.0, 6.0])
    source = DATASETS.parse({"kind": "lidc_scans", "root": str(tmp_path)})
    (listed,) = source.list_samples({})
    with pytest.raises(Dropped, match="no usable scan"):
        source.measure(listed)
    with pytest.raises(Dropped, match="no usable scan"):
        read(source, listed)


def test_a_downloaded_scan_that_check_images_excluded_stays_out(tmp_path):
    """Only that step knows the configured limits, and how many slices the index lists."""
    finding = {"series_uid": "1.2", "decision": "excluded", "reason": "incomplete: 4 of 9 files"}
    images = ScanIndex(findings=pd.DataFrame([finding | {"uncovered_nodules": []}]))
    listed = ListedSample("a", "a", recipe=ScanRecipe(tmp_path / "1.2"))
    with pytest.raises(Dropped) as dropped:
        DATASETS.parse({"kind": "lidc_scans"}).read_sample(listed, ReadContext(images))
    assert dropped.value.detail == finding["reason"]


@pytest.mark.slow
def test_a_whole_scan_of_lidc_has_the_nodule_of_luna16(real_data):
    root = str(real_data / "lidc-dicom")
    source = DATASETS.parse({"kind": "lidc_scans", "root": root, "lungs": "LIDC-IDRI-0001"})
    (listed,) = source.list_samples({})
    sample = read(source, listed)
    (box,) = sample.labels["nodules"]
    center_mm = sample.geometry.index_to_lps((box[:3] + box[3:] - 1) / 2)

    luna16 = pd.read_csv(real_data / "luna16" / "annotations.csv")
    (expected,) = luna16[luna16["seriesuid"].str.endswith("720603192")].itertuples()
    assert center_mm == pytest.approx([expected.coordX, expected.coordY, expected.coordZ], abs=0.5)
    assert (box[3] - box[0]) * 2 == pytest.approx(expected.diameter_mm, rel=0.02)
    assert sample.labels["marked_by"].tolist() == [4]
    assert sample.labels["texture"].tolist() == [4.75]
    assert sample.coverage[voxel_at(sample, center_mm)]


def test_scans_of_other_collections_bring_their_nodules_in_a_table(tmp_path):
    for name in "ab":
        (tmp_path / f"{name}.nii.gz").touch()
    (tmp_path / "nodules.csv").write_text(
        "file,x_mm,y_mm,z_mm,diameter_mm\na.nii.gz,10,20,30,8\nb.nii.gz,0,0,0,4\n"
    )
    grid = Geometry.regular((40, 40, 40), (2.0, 2.0, 2.0))
    boxes = listed_nodules(tmp_path / "a.nii.gz", grid)
    assert boxes.nodules.tolist() == [[13.5, 8.5, 3.5, 17.5, 12.5, 7.5]]
    assert np.isnan(boxes.marked_by).all()
    assert not len(listed_nodules(tmp_path / "other" / "a.nii.gz", grid).nodules)
    (tmp_path / "b.nii.gz").unlink()
    with pytest.raises(InputError, match=r"lists b.nii.gz, which isn't beside it"):
        listed_nodules(tmp_path / "a.nii.gz", grid)


def test_real_nodules_are_pasted_into_real_lungs(real_data):
    source = pasted_nodules(real_data, lungs="lidc-dicom/*")
    listed_scan, listed_copy, *_ = source.list_samples({})
    copy = read(source, listed_copy)
    spot_mm = (-70, 20, -150)
    scan = read(source.replace(unsure={listed_scan.patient_id: [[*spot_mm, 6]]}), listed_scan)
    assert copy.coverage[voxel_at(scan, spot_mm)]
    assert not scan.coverage[voxel_at(scan, spot_mm)], "an unsure spot isn't learned"
    assert len(scan.labels["nodules"]) == 1, "a detection there is false"
    assert source.measure(listed_copy) == (copy.shape_vox, copy.spacing_mm)
    assert 3e6 < copy.readers.sum() * VOXEL_MM3 < 6e6

    is_pasted = np.isnan(copy.labels["marked_by"])
    # Some masses find no place.
    assert source.num_nodules - 3 <= is_pasted.sum() <= source.num_nodules
    assert is_pasted.tolist() == [True] * is_pasted.sum() + [False]
    is_changed = copy.image[0] != scan.image[0]
    for box in copy.labels["nodules"][is_pasted]:
        assert is_changed[center_voxel(box)]
        assert copy.coverage[center_voxel(box)]

    own_nodule = voxel_at(copy, OWN_NODULE_LPS_MM)
    assert scan.image[0][own_nodule] > -300
    assert not copy.coverage[own_nodule], "the patient's own nodule isn't covered"


def test_an_unsure_spot_turns_with_its_lungs(real_data):
    source = pasted_nodules(real_data, lungs="lidc-dicom/*1", copies=0, varied=1, num_nodules=0)
    listed = source.list_samples({})[-1]
    plain = read(source, listed)
    masked = read(source.replace(unsure={listed.patient_id: [[*OWN_NODULE_LPS_MM, 6]]}), listed)
    center = masked.labels["nodules"].reshape(2, 3).mean(0)
    assert np.argwhere(plain.coverage & ~masked.coverage).mean(0) == pytest.approx(center, abs=2)


@pytest.mark.parametrize("key", ["known", "unsure"])
def test_spots_of_a_mistyped_patient_are_refused(tmp_path, key):
    (tmp_path / "patient1").mkdir()
    source = pasted_nodules(tmp_path, **{key: {"patinet1": [[0, 0, 0, 6]]}})
    with pytest.raises(InputError, match="'patinet1' is unknown; expected 'patient1'"):
        source.list_samples({})


def test_generated_nodules_are_pasted_beside_the_few_that_their_generator_knew(real_data, tmp_path):
    known = min((real_data / "lidc-vois/images").glob("LIDC-IDRI-0013*"))
    for part in ("images", "masks"):
        (tmp_path / part).mkdir()
        shutil.copy(known.parents[1] / part / known.name, tmp_path / part / "made.nii.gz")
    row = {"file": "images/made.nii.gz", "patient_id": "LIDC-IDRI-0013", "texture": 3.0}
    pd.DataFrame([row]).to_csv(tmp_path / "volumes.csv", index=False)
    source = pasted_nodules(real_data, lungs="lidc-dicom/*1", copies=1, generated=str(tmp_path))
    copies = {listed.recipe.nodules_from: listed for listed in source.list_samples({})}

    def donors(pool):
        chosen = choose_donors(source, copies[pool].recipe, np.random.default_rng(0))
        return [donor.path for donor in chosen]

    assert donors("few") == [known]
    assert set(donors("generated")) == {known, tmp_path / "images/made.nii.gz"}
    assert len(donors("all")) == source.num_nodules
    sample = read(source, copies["generated"])
    assert sample.labels["only_trained"]
    assert np.isnan(sample.labels["marked_by"]).sum() == 2


@pytest.mark.parametrize(
    ("lungs", "module", "function", "num_files"),
    [
        ("lidc-dicom/*1", dicom_pixels, "_read_file", 133),
        ("chest-ct/*0028.nii.gz", volume_files, "read_voxels", 1),
    ],
    ids=["dicom", "volume"],
)
@pytest.mark.slow
def test_each_file_of_a_scan_is_decoded_once(
    real_data, monkeypatch, lungs, module, function, num_files
):
    """For the scan as it is and all its copies; in the varied one, its own nodule moves with it."""
    spy = mock.Mock(wraps=getattr(module, function))
    monkeypatch.setattr(module, function, spy)
    source = pasted_nodules(real_data, lungs=lungs, copies=1, varied=1, num_nodules=2)
    read_lung_scan.cache_clear()
    for listed in source.list_samples({}):
        sample = read(source, listed)
        assert sample.labels["only_trained"] == listed.recipe.is_varied
        assert sample.image[0][center_voxel(sample.labels["nodules"][-1])] > -100
    paths = [Path(call.args[0]) for call in spy.call_args_list]
    scan_paths = [path for path in paths if "lidc-vois" not in path.parts]
    assert len(scan_paths) == len(set(scan_paths)) == num_files
