"""SEG and RTSTRUCT files of any structures are valid, and give their masks back."""

import shutil
import subprocess

import highdicom
import numpy as np
import pandas as pd
import pydicom
import pytest
from dicom_factory import write_series

from quorum.images.dicom_masks.reading import read_segments
from quorum.images.dicom_masks.sources import scan_headers
from quorum.images.dicom_masks.structures import NamedMask, write_rtstruct, write_seg
from quorum.images.scans import ScanIndex

# Noise has holes, islands, and pixels at the image's edge.
SHARES = np.random.default_rng(0).random((6, 16, 24), np.float32)


@pytest.fixture
def scan(tmp_path):
    pixels = (1000 * SHARES - 900).astype(np.int16)
    uids = {"StudyInstanceUID": "2.25.7", "FrameOfReferenceUID": "2.25.8"}
    paths = write_series(tmp_path, range(len(pixels)), pixels, PixelSpacing=[0.6, 0.9], **uids)
    uid = pydicom.dcmread(paths[0]).SeriesInstanceUID
    files = pd.DataFrame({"path": [path.name for path in paths]})
    files = files.assign(images_uid=uid, series_uid=uid, kind="dicom", data_kind="scan")
    return ScanIndex(files=files, root=tmp_path).scan(uid)


@pytest.mark.parametrize("write", [write_seg, write_rtstruct])
@pytest.mark.parametrize("thresholds", [(0.3, 1, 0.6), (1,)], ids=["overlapping", "empty"])
def test_masks_read_back_voxel_for_voxel(scan, tmp_path, write, thresholds):
    masks = [NamedMask(f"肝 {level}", level < SHARES, scan.geometry) for level in thresholds]
    path = tmp_path / "masks.dcm"
    write(path, masks, scan_headers(scan), "majority")
    read = read_segments(path, scan, set(range(1, len(masks) + 1)))
    for number, mask in enumerate(masks, start=1):
        assert np.array_equal(read[number].to_array(), mask.values)
        assert mask.name.encode() in path.read_bytes()
    if shutil.which("dciodvfy"):
        report = subprocess.run(["dciodvfy", path], capture_output=True, check=False).stderr
        assert not [line for line in report.splitlines() if line.startswith(b"Error")]


def test_probabilities_become_a_fractional_seg(scan, tmp_path):
    headers = scan_headers(scan)
    write_seg(tmp_path / "soft.dcm", [NamedMask("tumour", SHARES, scan.geometry)], headers, "soft")
    seg = highdicom.seg.segread(tmp_path / "soft.dcm")
    values = seg.get_pixels_by_source_instance([header.SOPInstanceUID for header in headers])
    np.testing.assert_allclose(values[..., 0], SHARES, atol=1 / 255)
