"""Slices are decoded from their headers, in any order and as often as they are asked for."""

import numpy as np
import pydicom
import pytest
from dicom_factory import recode, write_series
from pydicom import uid

from quorum.images.dicom.files import read_headers
from quorum.images.dicom.pixels import read_whole_slices
from quorum.images.image_files import read_header, read_image


@pytest.mark.parametrize(
    "transfer_syntax",
    [None, uid.RLELossless, uid.ExplicitVRBigEndian, uid.DeflatedExplicitVRLittleEndian],
)
def test_a_slice_can_be_read_twice_in_a_row(tmp_path, transfer_syntax):
    """The estimate of a series' lungs samples more slices than a short series has."""
    stored = np.arange(2 * 4 * 6, dtype=np.int16).reshape(2, 4, 6)
    paths = write_series(tmp_path, [0.0, 1.0], stored, RescaleIntercept=0)
    if transfer_syntax:
        for path in paths:
            recode(path, transfer_syntax)
    first, second = (read_headers(path, str(path))[0] for path in paths)
    assert np.array_equal(read_whole_slices([second, first, first]), stored[[1, 0, 0]])


@pytest.mark.parametrize("scale", [257, 256, 1])
def test_a_palette_gives_its_colours_and_not_its_indices(tmp_path, scale):
    random = np.random.default_rng(0)
    palette = random.integers(0, 256, (256, 3), np.uint16)
    indices = random.integers(0, 256, (8, 10), np.uint8)
    (path,) = write_series(tmp_path, [0.0])
    dataset = pydicom.dcmread(path)
    dataset.set_pixel_data(indices, "PALETTE COLOR", 8)
    for colour, table in zip(("Red", "Green", "Blue"), scale * palette.T, strict=True):
        dataset.add_new(f"{colour}PaletteColorLookupTableDescriptor", "US", [256, 0, 16])
        dataset.add_new(f"{colour}PaletteColorLookupTableData", "OW", table.tobytes())
    dataset.save_as(path)
    values, _ = read_image(path)
    np.testing.assert_array_equal(np.moveaxis(values[:, 0], 0, -1), palette[indices])
    assert read_header(path).num_channels == 3
