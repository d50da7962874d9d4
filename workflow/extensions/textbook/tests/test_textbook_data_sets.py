"""Handwritten digits and ECGs as data sets."""

import gzip
import shutil
from collections import Counter

import pytest
from pydicom.data import get_testdata_file

from quorum.core.errors import Dropped, InputError
from quorum.data.samples.context import ReadContext
from quorum_textbook.datasets.digits import DigitsSource
from quorum_textbook.datasets.waveforms import WaveformsSource


def test_mnists_files_are_read_and_its_test_set_stays_apart(real_data):
    source = DigitsSource(kind="digits", root=str(real_data / "mnist"))
    listed = source.list_samples({})
    assert Counter(digit.published_part for digit in listed) == {"train": 60_000, "test": 10_000}
    assert [digit.category for digit in listed[:5]] == ["5", "0", "4", "1", "9"]
    sample = source.read_sample(listed[0], ReadContext())
    assert sample.image.shape == (1, 1, 28, 28)
    assert sample.image.max() == 255


def test_a_damaged_file_of_mnist_is_named(real_data, tmp_path):
    for path in (real_data / "mnist").glob("*.gz"):
        content = gzip.decompress(path.read_bytes())
        (tmp_path / path.stem).write_bytes(content[:-1] if "t10k-images" in path.name else content)
    with pytest.raises(InputError, match="t10k-images-idx3-ubyte is damaged"):
        DigitsSource(kind="digits", root=str(tmp_path)).list_samples({})


def test_recordings_that_cannot_be_used_are_dropped_with_their_reason(tmp_path):
    shutil.copy(get_testdata_file("waveform_ecg.dcm"), tmp_path / "a.dcm")
    (tmp_path / "b.txt").write_text("no recording")
    source = WaveformsSource(kind="waveforms", root=str(tmp_path), window_s=20.0)
    listed = source.list_samples({})
    assert len(listed) == 13, "twelve leads of ten seconds, and the text"
    reasons = set()
    for window in listed:
        with pytest.raises(Dropped) as caught:
            source.read_sample(window, ReadContext())
        reasons.add(caught.value.reason)
    assert any("shorter than a window" in reason for reason in reasons)
    assert "not a DICOM waveform" in reasons
