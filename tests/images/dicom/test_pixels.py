"""Slices are decoded from their headers, in any order and as often as they are asked for."""

import numpy as np
import pytest
from dicom_factory import recode, write_series
from pydicom import uid

from quorum.images.dicom.files import read_headers
from quorum.images.dicom.pixels import read_whole_slices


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
