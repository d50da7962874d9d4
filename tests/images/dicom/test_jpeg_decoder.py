"""Every JPEG transfer syntax is decoded, and a damaged frame is refused."""

import os
from functools import partial

import imagecodecs
import numpy as np
import pytest
from dicom_factory import ct_dataset, jpeg_lossless
from pydicom import uid
from pydicom.encaps import encapsulate
from pydicom.pixels import get_decoder, pixel_array

from quorum.images.dicom.pixels import missing_decoder

RAMP = np.add.outer(np.arange(40), np.arange(24)).astype(np.uint16)


def _decode(frame: bytes, syntax: uid.UID, pixels: np.ndarray, bits: int) -> np.ndarray:
    """Decode a frame under a header that describes `pixels`."""
    dataset = ct_dataset(0, 0.0, pixels.astype(np.int16))
    dataset.file_meta.TransferSyntaxUID = syntax
    dataset.BitsAllocated = 8 * pixels.itemsize
    dataset.BitsStored = bits
    dataset.HighBit = bits - 1
    dataset.PixelRepresentation = int(pixels.dtype.kind == "i")
    dataset.PixelData = encapsulate([bytes(frame)])
    return pixel_array(dataset)


_jpeg = partial(imagecodecs.jpeg8_encode, level=100)


@pytest.mark.parametrize(
    ("syntax", "encode", "pixels", "bits", "tolerance"),
    [
        (uid.JPEGBaseline8Bit, _jpeg, RAMP.astype(np.uint8), 8, 1),
        (uid.JPEGExtended12Bit, partial(_jpeg, bitspersample=12), RAMP * 60, 12, 1),
        (uid.JPEGExtended12Bit, partial(_jpeg, bitspersample=12), RAMP[1:, 1:] * 60, 12, 1),
        (uid.JPEGLossless, partial(_jpeg, lossless=True, predictor=6), RAMP * 60, 12, 0),
        (uid.JPEGLosslessSV1, jpeg_lossless, RAMP * 1000, 16, 0),
        (uid.JPEGLSLossless, imagecodecs.jpegls_encode, RAMP * 1000, 16, 0),
        (uid.JPEGLSNearLossless, partial(imagecodecs.jpegls_encode, level=2), RAMP * 1000, 16, 2),
    ],
)
def test_each_jpeg_syntax_is_decoded_within_its_tolerance(
    syntax, encode, pixels, bits, tolerance, capfd
):
    assert missing_decoder(syntax) is None
    assert get_decoder(syntax).available_plugins == ("quorum",)
    decoded = _decode(encode(pixels), syntax, pixels, bits)
    assert decoded.dtype == pixels.dtype
    assert np.abs(decoded.astype(int) - pixels).max() <= tolerance
    assert not capfd.readouterr().err


@pytest.mark.skipif(not hasattr(os, "memfd_create"), reason="this Python has no files in memory")
def test_a_frame_is_decoded_without_the_disk(monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", "/missing")
    assert np.array_equal(_decode(jpeg_lossless(RAMP), uid.JPEGLosslessSV1, RAMP, bits=16), RAMP)


@pytest.mark.parametrize("bits", [12, 16])
def test_negative_values_keep_their_sign(bits):
    pixels = RAMP.astype(np.int16) * 30 - 1024
    # JPEG has no sign: it stores the lowest bits of the two's complement.
    frame = jpeg_lossless(pixels.view(np.uint16) & (2**bits - 1))
    assert np.array_equal(_decode(frame, uid.JPEGLosslessSV1, pixels, bits), pixels)


def test_a_frame_that_is_cut_short_is_refused():
    with pytest.raises(RuntimeError, match="cut short"):
        _decode(jpeg_lossless(RAMP)[:400], uid.JPEGLosslessSV1, RAMP, bits=16)


@pytest.mark.parametrize(("dtype", "bits"), [(np.uint8, 8), (np.uint16, 12), (np.uint16, 16)])
@pytest.mark.parametrize("num_lost_bytes", [20, 400])
def test_a_truncated_lossless_frame_is_refused_despite_its_end_marker(dtype, bits, num_lost_bytes):
    pixels = np.random.default_rng(0).integers(0, 2**bits, RAMP.shape, dtype)
    frame = bytes(_jpeg(pixels, lossless=True, bitspersample=bits))
    assert np.array_equal(_decode(frame, uid.JPEGLossless, pixels, bits), pixels)
    data, end_marker = frame[:-2], frame[-2:]
    with pytest.raises(RuntimeError, match="truncated"):
        _decode(data[:-num_lost_bytes] + end_marker, uid.JPEGLossless, pixels, bits)


@pytest.mark.parametrize(
    ("syntax", "dtype", "bits"),
    [(uid.JPEGBaseline8Bit, np.uint8, 8), (uid.JPEGExtended12Bit, np.uint16, 12)],
)
@pytest.mark.parametrize("num_lost_bytes", [100, 400])
def test_a_truncated_lossy_frame_is_refused_despite_its_end_marker(
    syntax, dtype, bits, num_lost_bytes
):
    pixels = np.random.default_rng(0).integers(0, 2**bits, RAMP.shape, dtype)
    frame = bytes(_jpeg(pixels, bitspersample=bits))
    assert np.abs(_decode(frame, syntax, pixels, bits).astype(int) - pixels).max() <= 2
    data, end_marker = frame[:-2], frame[-2:]
    with pytest.raises(RuntimeError, match="truncated"):
        _decode(data[:-num_lost_bytes] + end_marker, syntax, pixels, bits)


def test_a_frame_of_another_shape_is_refused():
    with pytest.raises(RuntimeError, match="the DICOM header says"):
        _decode(jpeg_lossless(RAMP.T), uid.JPEGLosslessSV1, RAMP, bits=16)


def test_samples_of_fewer_than_8_bits_are_refused():
    pixels = RAMP.astype(np.uint8)
    with pytest.raises(RuntimeError, match="6 bits per value"):
        _decode(_jpeg(pixels, lossless=True, bitspersample=6), uid.JPEGLossless, pixels, bits=6)
