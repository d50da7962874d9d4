"""A large image is read and drawn in strips, and a PNG's header is read without its pixels."""

import io

import numpy as np
import pytest
from PIL import ExifTags, Image, ImageFile

from quorum.images.duplicates import image_hash
from quorum.images.image_files import read_header, read_image
from quorum.pages.pictures import display_levels, resize_plane

NOISE = np.random.default_rng(0).integers(0, 256, (70, 50, 3), np.uint8)


@pytest.mark.parametrize("mode", ["L", "RGB", "P", "RGBA", "1", "I;16", "F"])
def test_strips_change_no_value(tmp_path, monkeypatch, mode):
    path = tmp_path / ("a.tif" if mode == "F" else "a.png")
    image = Image.fromarray(NOISE[..., 0] if mode == "I;16" else NOISE).convert(mode)
    image.save(path)

    def results():
        values, _ = read_image(path)
        return values, display_levels(values), image_hash(values).digest

    whole = results()
    monkeypatch.setattr("quorum.core.arrays._VALUES_PER_STRIP", 400)
    np.testing.assert_equal(results(), whole)
    expected = image.convert({"P": "RGB", "RGBA": "RGB", "1": "L"}.get(mode, mode))
    assert np.array_equal(np.moveaxis(whole[0][:, 0], 0, -1), np.atleast_3d(expected))


@pytest.mark.parametrize("plane", [NOISE[..., 0], NOISE[..., 0] / np.float32(7)])
def test_a_plane_is_resized_as_pillow_does_it_but_for_rounding(monkeypatch, plane):
    monkeypatch.setattr("quorum.core.arrays._VALUES_PER_STRIP", 400)
    expected = Image.fromarray(plane).resize((30, 20), Image.Resampling.BILINEAR)
    tolerance = 1 if plane.dtype == np.uint8 else 1e-4
    assert np.abs(resize_plane(plane, 20, 30) - np.asarray(expected, float)).max() <= tolerance


def test_a_rotation_after_a_pngs_pixels_is_found_without_decoding_them(tmp_path, monkeypatch):
    exif = Image.Exif()
    exif[ExifTags.Base.Orientation] = 6
    stream = io.BytesIO()
    Image.fromarray(NOISE).save(stream, "PNG", exif=exif)
    content = stream.getvalue()
    # A chunk's length comes before its name. ImageMagick wrote these two in the other order.
    tag, pixels, end = (content.index(name) - 4 for name in (b"eXIf", b"IDAT", b"IEND"))
    path = tmp_path / "a.png"
    path.write_bytes(content[:tag] + content[pixels:end] + content[tag:pixels] + content[end:])

    values, _ = read_image(path)
    assert np.array_equal(values[0, 0], np.rot90(NOISE[..., 0], -1))
    monkeypatch.setattr(ImageFile.ImageFile, "load", lambda _: pytest.fail("it was decoded"))
    assert read_header(path).geometry.shape == (1, 50, 70)
