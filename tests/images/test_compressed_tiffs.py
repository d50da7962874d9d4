"""Without imagecodecs, as after `pip install .`, a TIFF is read exactly or refused."""

import numpy as np
import pytest
import tifffile

from quorum.core.errors import InputError
from quorum.images.image_files import read_image


@pytest.mark.parametrize(
    ("dtype", "shape", "options"),
    [
        ("uint8", (5, 6, 7), {}),
        ("uint8", (6, 7, 3), {"photometric": "rgb"}),
        ("uint8", (3, 6, 7), {"photometric": "rgb", "planarconfig": "separate"}),
        ("uint16", (5, 2, 6, 7), {"imagej": True, "metadata": {"axes": "ZCYX"}}),
        ("uint16", (5, 6, 7), {"byteorder": ">", "predictor": True}),
        ("int16", (5, 6, 7), {"ome": True}),
        ("int32", (5, 6, 7), {}),
        ("float32", (5, 6, 7), {"predictor": True}),
    ],
)
def test_lzw_gives_the_same_values_without_imagecodecs(
    tmp_path, monkeypatch, dtype, shape, options
):
    values = np.random.default_rng(0).integers(-999, 999, shape).astype(dtype)
    tifffile.imwrite(tmp_path / "a.tif", values, compression="lzw", **options)
    expected, _ = read_image(tmp_path / "a.tif")
    monkeypatch.setattr(tifffile.TIFF, "DECOMPRESSORS", {})
    np.testing.assert_array_equal(read_image(tmp_path / "a.tif")[0], expected, strict=True)


def test_colours_of_16_bits_are_not_cut_to_8(tmp_path, monkeypatch):
    tifffile.imwrite(tmp_path / "a.tif", np.ones((6, 7, 3), np.uint16), compression="lzw")
    monkeypatch.setattr(tifffile.TIFF, "DECOMPRESSORS", {})
    with pytest.raises(InputError, match="pip install imagecodecs"):
        read_image(tmp_path / "a.tif")
