"""dcmqi, with which 3D Slicer imports a SEG, and plastimatch get our masks' voxels and volume."""

import shutil
import subprocess

import numpy as np
import pandas as pd
import pydicom
import pytest
import SimpleITK as sitk
from dicom_factory import write_series
from needs import require

from quorum.images.dicom_masks.sources import scan_headers
from quorum.images.dicom_masks.structures import NamedMask, write_rtstruct, write_seg
from quorum.images.scans import ScanIndex

pytestmark = pytest.mark.integration

SHAPE = (12, 24, 24)
PIXEL_MM = (0.6, 0.9)
SLICES = {"single slice": [5], "separate lesions": [2, 9], "thick lesions": [1, 2, 3, 8, 9]}
# The step between slices, and their thickness.
SERIES_MM = {"contiguous": (5.0, 5.0), "overlapping": (1.25, 2.5), "gapped": (6.0, 4.0)}


def random_mask(slices):
    """Return noise, which has holes and islands, and on the first slice a ring around a dot."""
    mask = np.zeros(SHAPE, bool)
    mask[slices] = np.random.default_rng(len(slices)).random((len(slices), *SHAPE[1:])) < 0.7
    radius = np.hypot(*(np.indices(SHAPE[1:]) - 11))
    mask[slices[0]] = ((radius > 5) & (radius < 9)) | (radius < 2)
    return mask


def write_masks(folder, write, mask, step_mm, thickness_mm):
    """Write a series into `ct` and its mask to mask.dcm, and return the mask as an ITK image."""
    series = folder / "ct"
    series.mkdir()
    paths = write_series(
        series,
        step_mm * np.arange(SHAPE[0]),
        np.int16(1000 * mask - 900),
        PixelSpacing=list(PIXEL_MM),
        SliceThickness=thickness_mm,
        StudyInstanceUID="2.25.7",
        FrameOfReferenceUID="2.25.8",
    )
    uid = pydicom.dcmread(paths[0]).SeriesInstanceUID
    files = pd.DataFrame({"path": [path.name for path in paths]})
    files = files.assign(images_uid=uid, series_uid=uid, kind="dicom", data_kind="scan")
    scan = ScanIndex(files=files, root=series).scan(uid)
    masks = [NamedMask("lesion", mask, scan.geometry)]
    write(folder / "mask.dcm", masks, scan_headers(scan), "a test")
    return sitk.ReadImage(paths)


def run(folder, program, *arguments):
    require(bool(shutil.which(program)), f"{program} isn't installed")
    subprocess.run([program, *arguments], cwd=folder, check=True, capture_output=True)


def assert_same_mask(path, mask, series):
    read = sitk.ReadImage(path) > 0
    volume_mm3 = sitk.GetArrayFromImage(read).sum() * np.prod(read.GetSpacing())
    assert volume_mm3 == pytest.approx(mask.sum() * np.prod(series.GetSpacing()), rel=1e-4)
    on_series = sitk.Resample(read, series, interpolator=sitk.sitkNearestNeighbor)
    np.testing.assert_array_equal(sitk.GetArrayFromImage(on_series), mask)


@pytest.mark.parametrize("series_mm", SERIES_MM.values(), ids=SERIES_MM)
@pytest.mark.parametrize("slices", SLICES.values(), ids=SLICES)
def test_dcmqi_reads_a_seg(tmp_path, slices, series_mm):
    mask = random_mask(slices)
    series = write_masks(tmp_path, write_seg, mask, *series_mm)
    run(tmp_path, "segimage2itkimage", "--inputDICOM", "mask.dcm", "--outputDirectory", ".")
    assert_same_mask(tmp_path / "1.nrrd", mask, series)


@pytest.mark.parametrize("series_mm", SERIES_MM.values(), ids=SERIES_MM)
@pytest.mark.parametrize("slices", SLICES.values(), ids=SLICES)
def test_plastimatch_reads_an_rtstruct(tmp_path, slices, series_mm):
    """By default it takes the union of a slice's contours, which fills a nested one."""
    mask = random_mask(slices)
    series = write_masks(tmp_path, write_rtstruct, mask, *series_mm)
    arguments = ["--input", "mask.dcm", "--referenced-ct", "ct", "--output-prefix", "read"]
    run(tmp_path, "plastimatch", "convert", *arguments)
    assert_same_mask(tmp_path / "read/lesion.mha", mask, series)
