"""read_image: every kind of image file as (channel, z, y, x) with geometry, or a one-line error."""

import gzip

import numpy as np
import pytest
import SimpleITK as sitk
from failing_disk import limited_file_size
from PIL import Image

from quorum.cases.label_files import write_labels
from quorum.chest.series.opening import open_series
from quorum.core.errors import InputError
from quorum.images.geometry import Geometry
from quorum.images.image_files import read_header, read_image

RANDOM = np.random.default_rng(0)
COLOUR = RANDOM.integers(0, 256, (6, 9, 3), np.uint8)  # y, x, channel
VOLUME = RANDOM.integers(-1000, 3000, (5, 6, 9), np.int16)


def write(path, array, *, is_vector=False):
    """Write an array with a geometry whose numbers all differ; return the path."""
    image = sitk.GetImageFromArray(array, isVector=is_vector)
    axes = image.GetDimension()
    image.SetSpacing((0.5, 0.75, 2.0, 1.0)[:axes])
    image.SetOrigin((-10.0, 20.0, -300.0, 0.0)[:axes])
    sitk.WriteImage(image, str(path))
    return path


@pytest.mark.parametrize(
    ("mode", "name", "expected"),
    [
        ("RGB", "a.png", COLOUR),
        ("RGBA", "a.png", COLOUR),
        ("RGB", "A.TIF", COLOUR),
        ("L", "a.png", np.array(Image.fromarray(COLOUR).convert("L"))[..., None]),
        ("1", "a.png", np.array(Image.fromarray(COLOUR).convert("1"))[..., None] * np.uint8(255)),
    ],
)
def test_photographs_are_one_slice(tmp_path, mode, name, expected):
    Image.fromarray(COLOUR).convert(mode).save(tmp_path / name)
    array, geometry = read_image(tmp_path / name)
    assert np.array_equal(array, np.moveaxis(expected, -1, 0)[:, None])
    assert (geometry.shape, geometry.spacing_mm) == ((1, 6, 9), (1, 1, 1))


@pytest.mark.parametrize("name", ["a.png", "a.gif", "a.tif"])
def test_a_header_tells_the_size_of_the_image(tmp_path, name):
    first = Image.fromarray(COLOUR)
    second = Image.fromarray(255 - COLOUR)
    first.save(tmp_path / name, save_all=True, append_images=[second] if name == "a.tif" else [])
    num_channels, geometry = read_header(tmp_path / name)
    array, _ = read_image(tmp_path / name)
    assert (num_channels, *geometry.shape) == array.shape


def test_a_volume_of_one_slice_is_refused_as_a_scan(tmp_path):
    with pytest.raises(InputError, match="a single slice"):
        open_series(write(tmp_path / "a.nrrd", VOLUME[:1]))


def test_16_bit_grey_values_are_kept_and_a_tiffs_pages_become_slices(tmp_path):
    grey = RANDOM.integers(0, 60_000, (3, 6, 9), np.uint16)
    pages = [Image.fromarray(page) for page in grey]
    pages[0].save(tmp_path / "a.tif", save_all=True, append_images=pages[1:])
    pages[0].save(tmp_path / "a.png")
    assert np.array_equal(read_image(tmp_path / "a.tif")[0], grey[None])
    assert np.array_equal(read_image(tmp_path / "a.png")[0], grey[None, :1])


@pytest.mark.parametrize("suffix", [".nii", ".nii.gz", ".nrrd", ".mha", ".mhd"])
def test_volumes_keep_their_values_and_place(tmp_path, suffix):
    """`write` sets the spacing and the origin; the voxel's place is origin + index * spacing."""
    array, geometry = read_image(write(tmp_path / f"a{suffix}", VOLUME))
    assert np.array_equal(array, VOLUME[None])
    assert array.dtype == np.int16
    assert geometry.spacing_mm == (2.0, 0.75, 0.5)
    assert np.allclose(geometry.index_to_lps((1, 2, 3)), (-8.5, 21.5, -298.0))


def test_channels_come_first_however_a_file_stores_them(tmp_path):
    four = np.stack([VOLUME + k for k in range(4)])
    as_axis = write(tmp_path / "axis.nii.gz", four)
    as_vector = write(tmp_path / "vector.nrrd", np.moveaxis(four, 0, -1), is_vector=True)
    for path in (as_axis, as_vector):
        array, geometry = read_image(path)
        assert np.array_equal(array, four)
        assert geometry.shape == VOLUME.shape


def test_a_2d_nifti_is_one_channel_with_one_slice(tmp_path):
    flat, _ = read_image(write(tmp_path / "flat.nii", VOLUME[0]))
    assert np.array_equal(flat, VOLUME[None, :1])


@pytest.mark.parametrize(
    "name", ["a.png", "a.jpg", "a.tif", "a.nii", "a.nii.gz", "a.nrrd", "a.mha"]
)
def test_a_file_cut_short_is_refused_by_name(tmp_path, name):
    path = tmp_path / name
    if path.suffix in (".png", ".jpg", ".tif"):
        Image.fromarray(RANDOM.integers(0, 256, (64, 64, 3), np.uint8)).save(path)
    else:
        write(path, VOLUME)
    path.write_bytes(path.read_bytes()[:-200])
    with pytest.raises(InputError, match=rf"the image {path} can't be read .*; expected"):
        read_image(path)


def test_a_size_beyond_bounds_is_refused_before_it_is_read(tmp_path):
    # A NIfTI header has 352 bytes, with the sizes along x, y and z in the bytes 42 to 47.
    header = bytearray(write(tmp_path / "a.nii", VOLUME).read_bytes()[:352])
    header[42:48] = np.array([30_000] * 3, "<i2").tobytes()
    (tmp_path / "a.nii.gz").write_bytes(gzip.compress(header))
    with pytest.raises(InputError, match="size beyond bounds"):
        read_image(tmp_path / "a.nii.gz")


@pytest.mark.parametrize("suffix", [".nrrd", ".NRRD", ".mhd"])
def test_a_header_that_names_a_file_elsewhere_is_refused(tmp_path, suffix):
    (tmp_path / "secret.raw").write_bytes(VOLUME.tobytes())
    (tmp_path / "images").mkdir()
    path = write(tmp_path / "images" / f"a{suffix.lower()}", VOLUME)
    # Keep only the header, and point it to the secret. An NRRD's header ends at an empty line; an
    # .mhd file is all header, and its last line names the file of its voxels.
    head = path.read_bytes().split(b"\n\n")[0].decode("latin-1").splitlines()
    if suffix == ".mhd":
        head[-1] = "ElementDataFile = ../secret.raw"
    else:
        head = [line for line in head if "encoding" not in line]
        head += ["encoding: raw", "data file: ../secret.raw"]
    path = path.with_suffix(suffix)
    path.write_text("\n".join(head) + "\n")
    with pytest.raises(InputError, match=r"names '\.\./secret\.raw'"):
        read_image(path)


def test_a_header_that_names_two_files_is_refused(tmp_path):
    (tmp_path / "secret.raw").write_bytes(VOLUME.tobytes())
    (tmp_path / "images").mkdir()
    path = write(tmp_path / "images" / "a.mhd", VOLUME)
    head = path.read_text().replace("ElementDataFile", "elementdatafile")  # which ITK ignores
    path.write_text(f"{head}ElementDataFile : ../secret.raw\n")
    with pytest.raises(InputError, match="more than once"):
        read_image(path)


def test_16_bit_colour_is_refused(tmp_path):
    write(tmp_path / "a.png", COLOUR.astype(np.uint16), is_vector=True)
    with pytest.raises(InputError, match="16-bit colour"):
        read_image(tmp_path / "a.png")


def test_a_file_that_is_missing_or_no_image_is_refused_by_name(tmp_path):
    (tmp_path / "notes.txt").write_text("no image")
    (tmp_path / "b.png").write_text("no image")
    for name in ("notes.txt", "b.png", "missing.nii"):
        with pytest.raises(InputError, match=name):
            read_image(tmp_path / name)


def test_real_images_of_every_kind_are_read(real_data):
    shapes = {
        "chase-db1/Image_04R.jpg": (3, 1, 960, 999),
        "chase-db1/Image_08R_2ndHO.png": (1, 1, 960, 999),
        "chestxray14/valid/0_normal/00000218_002.png": (3, 1, 64, 64),
        "pyradiomics/brain1_image.nrrd": (1, 25, 256, 256),
    }
    for name, shape in shapes.items():
        assert read_image(real_data / name)[0].shape == shape


@pytest.mark.parametrize("suffix", [".nii", ".nii.gz", ".nrrd", ".mha", ".png", ".tif", ".bmp"])
def test_a_write_that_is_cut_off_raises_an_error(tmp_path, suffix):
    labels = np.random.default_rng(0).integers(0, 4, (1, 200, 200))
    geometry = Geometry.regular(labels.shape, (1, 1, 1))
    write_labels(tmp_path / f"whole{suffix}", labels, geometry)
    size = (tmp_path / f"whole{suffix}").stat().st_size
    for max_bytes in (0, 100, size // 2, size - 1):
        with pytest.raises(OSError, match=r"too large|completely"), limited_file_size(max_bytes):
            write_labels(tmp_path / f"{max_bytes}{suffix}", labels, geometry)
