"""The page scales an image without a unit, such as MR, as the model's training images were."""

from collections.abc import Iterator

import numpy as np
import pytest
from browsers import chromium_page
from numpy.typing import NDArray
from playwright.sync_api import Page

from quorum.images.intensities import FULL_SCALE, SCALING_PERCENTILES, to_network_scale
from quorum.images.legend import RELATIVE, Channel
from quorum.screening.outputs.page_bundle import bundle_script
from quorum.screening.outputs.page_constants import shared_constants

NORMALIZE = """([values, shape]) =>
    [...modules.values.normalizeValues(new Float32Array(values), shape)]"""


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


@pytest.fixture(scope="module")
def page() -> Iterator[Page]:
    """A tab of Chromium with only the module `values`."""
    model = {"scalingPercentiles": SCALING_PERCENTILES, "fullScale": FULL_SCALE}
    constants = shared_constants() | {"MODELS": {"wholeImage": model}}
    with chromium_page() as tab:
        tab.add_script_tag(content=bundle_script("values", constants))
        yield tab


@pytest.mark.parametrize("name", make_images())
def test_the_page_scales_an_image_as_python_does(page, name):
    image = make_images()[name].astype(np.float32)
    channel = Channel(name="T1", unit=RELATIVE)
    expected = to_network_scale(image[None], np.isfinite(image), [channel])
    on_page = page.evaluate(NORMALIZE, [image.ravel().tolist(), list(image.shape)])
    # Halves may be rounded otherwise.
    np.testing.assert_allclose(on_page, expected.ravel(), atol=1)
