"""Single modules of the page, without a network: scaling, sliding windows and lossless JPEG."""

from collections.abc import Iterator

import imagecodecs
import nibabel
import numpy as np
import pytest
from browsers import chromium_page
from numpy.typing import NDArray
from playwright.sync_api import Error, Page

from quorum.images.intensities import FULL_SCALE, SCALING_PERCENTILES, to_network_scale
from quorum.images.legend import EIGHT_BIT, RELATIVE, Channel
from quorum.images.sample_grid import SPACING_TOLERANCE
from quorum.screening.outputs.page_bundle import bundle_script
from quorum.screening.outputs.page_constants import shared_constants

SCALE = """([values, shape]) =>
    [...modules.values.toNetworkScale(new Float32Array(values), shape)]"""
READ_NIFTI = """(bytes) => {
    const file = modules.nifti.readNifti(new Uint8Array(bytes).buffer);
    return [...modules.volume_files.readVolumeStack(file, false).data];
}"""
IS_TRUNCATED = """([bytes, numSamples]) =>
    modules.lossless_jpeg.isTruncatedLosslessJpeg(new Uint8Array(bytes), numSamples)"""
# The network's logits are its input.
SEGMENT = """async ([scan, model]) => {
    const networks = { run: async ({ data }) => data };
    const volume = { ...scan, data: new Int16Array(scan.data) };
    const { segmentWholeImage } = modules.sliding_window;
    const [mask] = await segmentWholeImage(volume, model, networks, () => {});
    return [mask.start, mask.shape];
}"""


@pytest.fixture(scope="module")
def page() -> Iterator[Page]:
    """A tab of Chromium."""
    with chromium_page() as tab:
        yield tab


def load_module(page: Page, name: str, unit: str = RELATIVE) -> None:
    """Load a module into an empty tab, as on the page of a model with this unit."""
    model = {"unit": unit, "scalingPercentiles": SCALING_PERCENTILES, "fullScale": FULL_SCALE}
    constants = shared_constants() | {"MODELS": {"wholeImage": model}}
    constants["IS_TRAINED_ON_SIMULATIONS"] = False
    page.goto("about:blank")
    page.add_script_tag(content=bundle_script(name, constants))


def make_images() -> dict[str, NDArray[np.float64]]:
    """Return images (z, y, x) of one small body, in different surroundings."""
    rng = np.random.default_rng(0)
    body = rng.normal(600, 100, (5, 6, 7))
    bordered = np.pad(body, 5)
    return {
        "only the body": body,
        "much noisy air": bordered + rng.normal(20, 5, bordered.shape),
        "an empty border": bordered,
        "missing values": np.pad(body, 2, constant_values=np.nan),
        "a few flat shades": bordered // 200,
    }


@pytest.mark.parametrize("name", make_images())
def test_the_page_scales_an_image_without_a_unit_as_python_does(page, name):
    load_module(page, "values")
    image = make_images()[name].astype(np.float32)
    expected = to_network_scale(image[None], np.isfinite(image), [Channel("T1", RELATIVE)])
    on_page = page.evaluate(SCALE, [image.ravel().tolist(), list(image.shape)])
    # Halves may be rounded otherwise.
    np.testing.assert_allclose(on_page, expected.ravel(), atol=1)


def test_a_file_of_bytes_is_scaled_too_if_the_models_images_were(page):
    load_module(page, "open_scan")
    image = np.random.default_rng(0).integers(0, 256, (5, 6, 7), np.uint8)
    expected = to_network_scale(image[None], np.isfinite(image), [Channel("T1", RELATIVE)])
    content = nibabel.Nifti1Image(image.T, np.eye(4)).to_bytes()
    np.testing.assert_allclose(page.evaluate(READ_NIFTI, list(content)), expected.ravel(), atol=1)


def test_a_model_of_8_bit_images_gets_them_unscaled_and_no_others(page):
    load_module(page, "values", EIGHT_BIT)
    assert page.evaluate(SCALE, [[3, 7, 255], [1, 1, 3]]) == [3, 7, 255]
    with pytest.raises(Error, match="trained on 8-bit images"):
        page.evaluate(SCALE, [[3, 7, 256], [1, 1, 3]])


@pytest.mark.parametrize("spacing_mm", [1, 1 + 0.9 * SPACING_TOLERANCE, 1.25])
def test_a_mask_far_from_the_origin_stays_in_place(page, spacing_mm):
    load_module(page, "sliding_window")
    image = np.full((2, 2, 450), -100)
    image[..., 400:410] = 100
    scan = {
        "data": image.ravel().tolist(),
        "shape": list(image.shape),
        "spacingMm": [1, 1, spacing_mm],
        "originLpsMm": [0, 0, 0],
        "axes": np.eye(3)[::-1].tolist(),
    }
    model = {
        "cropVox": [2, 2, 64],
        "spacingMm": [1, 1, 1],
        "spacingTolerance": SPACING_TOLERANCE,
        "structures": ["bar"],
        "thresholds": [0.5],
        "largestComponent": [],
    }
    assert page.evaluate(SEGMENT, [scan, model]) == [[0, 0, 400], [2, 2, 10]]


@pytest.mark.parametrize(("dtype", "bits"), [(np.uint8, 8), (np.uint16, 12), (np.uint16, 16)])
def test_a_lossless_jpeg_is_truncated_if_it_lacks_even_its_last_sample(page, dtype, bits):
    load_module(page, "lossless_jpeg")
    pixels = np.random.default_rng(0).integers(0, 2**bits, (40, 24), dtype)
    pixels[0, 0] = 0  # With 16 bits, this gives the category that has no further bits.
    frame = list(imagecodecs.jpeg8_encode(pixels, lossless=True, bitspersample=bits))
    data, end_marker = frame[:-2], frame[-2:]
    assert not page.evaluate(IS_TRUNCATED, [frame, pixels.size])
    assert page.evaluate(IS_TRUNCATED, [frame, pixels.size + 1])
    for truncated in (data[:-2] + end_marker, data[:400], data[:40]):
        assert page.evaluate(IS_TRUNCATED, [truncated, pixels.size])


def test_the_samples_of_all_restart_intervals_are_counted(page):
    load_module(page, "lossless_jpeg")
    pixels = np.random.default_rng(0).integers(0, 256, (5, 7), np.uint8)
    frame = bytes(imagecodecs.jpeg8_encode(pixels, lossless=True))
    # The header of a scan of one component has 10 bytes.
    scan_start = frame.index(b"\xff\xda") + 10
    restart_marker = b"\xff\xd0"
    twice = list(frame[:-2] + restart_marker + frame[scan_start:])
    assert not page.evaluate(IS_TRUNCATED, [twice, 2 * pixels.size])
    assert page.evaluate(IS_TRUNCATED, [twice, 2 * pixels.size + 1])
