"""Pyramids and slides are read at full resolution, and what is too large is refused by its size."""

import struct
import zlib

import numpy as np
import pytest
import tifffile
from PIL import Image

from quorum.cases.reading import read_masks
from quorum.core.errors import InputError
from quorum.folders.description import describe_folder
from quorum.images.image_files import read_header, read_image

Y, X = np.indices((192, 256))
TUMOUR = (Y - 80) ** 2 + (X - 150) ** 2 < 40**2
SLIDE = np.where(TUMOUR[..., None], [130, 70, 160], [230, 170, 205]).astype(np.uint8)
APERIO = "Aperio Image Library v12\n256x192 (64x64) JPEG/RGB Q=70|AppMag = 20|MPP = 0.5"
PALETTE = np.random.default_rng(0).integers(0, 1 << 16, (3, 256), np.uint16)


def write_pyramid(path, pixels, layout="pages", **options):
    """Write three levels, the first with pixels of 0.5 µm."""
    path.parent.mkdir(exist_ok=True)
    options = {"tile": (64, 64), "compression": "jpeg"} | options
    with tifffile.TiffWriter(path, ome=layout == "ome") as file:
        for step in (1, 2, 4):
            tags = {"metadata": None, "subfiletype": int(step > 1 and layout != "svs")}
            if layout == "svs":
                tags["description"] = APERIO
            else:
                tags |= {"resolution": (2e4 / step, 2e4 / step), "resolutionunit": "CENTIMETER"}
            if layout in ("ome", "subifds") and step == 1:
                tags["subifds"] = 2
            if layout == "ome" and step == 1:
                tags["metadata"] = {"PhysicalSizeX": 0.5, "PhysicalSizeY": 0.5}
            file.write(pixels[::step, ::step], **tags, **options)
            if layout == "svs" and step == 1:
                # The thumbnail of so small a slide has its size.
                file.write(pixels, description=APERIO, metadata=None)
        if layout == "svs":
            file.write(pixels[:50, :50], description="Aperio\nlabel", subfiletype=1, metadata=None)
        if layout == "ome":
            file.write(pixels[:50, :50], metadata={"Name": "macro image"})


@pytest.mark.parametrize("has_imagecodecs", [True, False])
@pytest.mark.parametrize("layout", ["pages", "subifds", "ome", "svs"])
def test_a_pyramid_with_jpeg_gives_its_first_level(tmp_path, monkeypatch, layout, has_imagecodecs):
    path = tmp_path / ("a.svs" if layout == "svs" else "a.tif")
    write_pyramid(path, SLIDE, layout)
    if not has_imagecodecs:
        monkeypatch.setattr(tifffile.TIFF, "DECOMPRESSORS", {})
    values, geometry = read_image(path)
    assert values.shape == (3, 1, 192, 256)
    assert np.abs(np.moveaxis(values[:, 0], 0, -1) - SLIDE.astype(int)).mean() < 2
    assert geometry.spacing_mm[1:] == pytest.approx((0.0005, 0.0005))


@pytest.mark.parametrize(
    ("labels", "options"),
    [
        (np.uint8(TUMOUR), {"compression": "zlib"}),
        (np.uint8(TUMOUR), {"compression": "zlib", "colormap": PALETTE}),
        (255 * np.uint8(TUMOUR), {"compression": "jpeg"}),
        (255 * np.uint8(TUMOUR)[..., None].repeat(3, -1), {"compression": "jpeg"}),
    ],
    ids=["labels", "palette", "jpeg", "jpeg in colour"],
)
def test_slides_are_paired_with_pyramids_of_masks(tmp_path, labels, options):
    write_pyramid(tmp_path / "images/a.svs", SLIDE, "svs")
    write_pyramid(tmp_path / "masks/a.tif", labels, **options)
    (case,) = describe_folder(tmp_path).cases
    (by_reader,) = read_masks(case, tmp_path).by_structure.values()
    assert np.array_equal(by_reader["reader"].to_array()[0], TUMOUR)


def test_slides_that_are_not_read_are_named(tmp_path):
    for name in "ab":
        write_pyramid(tmp_path / f"images/{name}.ndpi", SLIDE)
        write_pyramid(tmp_path / f"masks/{name}.tif", np.uint8(TUMOUR), compression="zlib")
    with pytest.raises(InputError, match=r"\.ndpi files, which Quorum doesn't read"):
        describe_folder(tmp_path)


def write_png_header(path, side):
    """Write a small PNG whose header gives it another size."""
    Image.new("L", (8, 8)).save(path)
    content = bytearray(path.read_bytes())
    content[16:24] = struct.pack(">II", side, side)
    content[29:33] = struct.pack(">I", zlib.crc32(content[12:29]))
    path.write_bytes(content)


def test_a_png_may_be_as_large_as_a_tiff(tmp_path):
    write_png_header(tmp_path / "a.png", 20_000)
    assert read_header(tmp_path / "a.png").geometry.shape == (1, 20_000, 20_000)


@pytest.mark.parametrize(
    ("name", "size"), [("a.png", "1,600,000,000 pixels"), ("a.svs", "50,000 x 40,000 x 3 values")]
)
def test_what_is_too_large_is_refused_with_its_size_and_the_remedy(tmp_path, name, size):
    for folder in ("images", "masks"):
        (tmp_path / folder).mkdir()
    write_png_header(tmp_path / "masks/a.png", 40_000)
    path = tmp_path / "images" / name
    if name == "a.png":
        write_png_header(path, 40_000)
    else:
        tifffile.imwrite(path, SLIDE, tile=(64, 64), description=APERIO, metadata=None)
        with tifffile.TiffFile(path, mode="r+") as file:
            file.pages.first.tags["ImageWidth"].overwrite(50_000)
            file.pages.first.tags["ImageLength"].overwrite(40_000)
    for read in (lambda: read_image(path), lambda: describe_folder(tmp_path).require_cases()):
        with pytest.raises(InputError, match=f"too large: it has {size}.*regions or tiles"):
            read()
