"""A length has a unit and a source, or is unknown. What Quorum writes keeps it."""

import shutil

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
import tifffile
from PIL import Image

import quorum
from quorum.cases.label_files import write_labels
from quorum.core.errors import InputError
from quorum.folders.description import describe_folder
from quorum.images.geometry import Geometry
from quorum.images.image_files import read_header, read_image

Z, Y, X = np.indices((12, 48, 48))
# In voxels of 50 x 10 x 10 nm, it has 0.045 µm³.
BALL = np.uint8((50 * (Z - 6)) ** 2 + (10 * (Y - 24)) ** 2 + (10 * (X - 24)) ** 2 < 220**2)
IMAGE = np.uint8(80 + 80 * BALL + np.random.default_rng(0).integers(0, 40, BALL.shape))
PALETTE = np.random.default_rng(0).integers(0, 1 << 16, (3, 256), np.uint16)


def per_cm(pixels):
    return {"resolution": (pixels, pixels), "resolutionunit": "CENTIMETER", "metadata": None}


def imagej(size, **fields):
    return {
        "imagej": True,
        "resolution": (1 / size, 1 / size),
        "metadata": {"axes": "ZYX", **fields},
    }


def ome(**sizes):
    fields = {f"PhysicalSize{key}": value for key, value in sizes.items()}
    return {"ome": True, "metadata": {"axes": "ZYX", **fields}}


def write_nrrd(path, values, *lines):
    start = ["NRRD0004", "type: uint8", "dimension: 3", "sizes: 48 48 12", "encoding: raw"]
    path.parent.mkdir(exist_ok=True)
    path.write_bytes("\n".join([*start, *lines, "", ""]).encode() + values.tobytes())


def write_stacks(root, name="a", **options):
    for kind, values in (("images", IMAGE), ("masks", BALL)):
        (root / kind).mkdir(parents=True, exist_ok=True)
        tifffile.imwrite(root / kind / f"{name}.tif", values, **options)


def size_of_ball(root):
    quorum.compare(root, root.with_name("out"))
    row = pd.read_csv(root.with_name("out") / "measurements.csv").iloc[0]
    return row["total_size"], row["size_unit"]


@pytest.mark.parametrize(
    ("options", "expected_um"),
    [
        (imagej(10, unit="nm", zunit="um", spacing=0.05), (0.05, 0.01, 0.01)),
        (imagej(10, unit="nm", yunit="micron", spacing=-50), (0.05, 10, 0.01)),
        (imagej(2, unit="\\u00B5m", spacing=3), (3, 2, 2)),
        (imagej(4, unit="\\u00C5", spacing=4), (0.0004, 0.0004, 0.0004)),
        (imagej(1, unit="mm"), (1000, 1000, 1000)),
        (imagej(0.5, unit="Micrometer"), (1, 0.5, 0.5)),
        (imagej(0.01, unit="um"), (None, 0.01, 0.01)),
        (imagej(0.5, unit="um", spacing=2) | {"colormap": PALETTE}, (2, 0.5, 0.5)),
        (imagej(1, unit="pixel", spacing=2), (None, None, None)),
        (imagej(1 / 72, unit="inch"), (None, None, None)),
        (ome(X=10, XUnit="nm", Y=1e-8, YUnit="m", Z=500, ZUnit="Å"), (0.05, 0.01, 0.01)),
        (ome(X=0.01, Y=0.01), (None, 0.01, 0.01)),
        (ome(X=0.01, Y=0.01, Z=1, ZUnit="reference frame"), (None, 0.01, 0.01)),
        (ome(X=1, XUnit="pixel", Y=1, YUnit="pixel"), (None, None, None)),
        (per_cm(1e6), (None, 0.01, 0.01)),
        (per_cm(72 / 2.54), (None, None, None)),
        ({}, (None, None, None)),
    ],
)
def test_each_axis_of_a_tiff_has_its_own_unit(tmp_path, options, expected_um):
    tifffile.imwrite(tmp_path / "a.tif", IMAGE, **options)
    spacing_mm = read_header(tmp_path / "a.tif").geometry.known_spacing_mm
    assert [mm and 1000 * mm for mm in spacing_mm] == pytest.approx(expected_um)


@pytest.mark.parametrize(
    ("lines", "expected_mm"),
    [
        (["spacings: 0.5 0.5 2"], (2, 0.5, 0.5)),
        (["spacings: 1 1 1"], (1, 1, 1)),
        (["spacings: 0.5 0.5 2", 'units: "nm" "nm" "µm"'], (0.002, 5e-7, 5e-7)),
        (["spacings: 0.5 0.5 nan"], (None, 0.5, 0.5)),
        ([], (None, None, None)),
    ],
)
def test_so_has_each_axis_of_an_nrrd_file(tmp_path, lines, expected_mm):
    write_nrrd(tmp_path / "a.nrrd", IMAGE, *lines)
    assert read_header(tmp_path / "a.nrrd").geometry.known_spacing_mm == pytest.approx(expected_mm)


@pytest.mark.parametrize("has_images", [True, False])
@pytest.mark.parametrize("options", [per_cm(1e6), ome(X=0.01, Y=0.01), imagej(10, unit="nm")])
def test_a_stack_has_no_volume_until_its_slice_distance_is_stated(tmp_path, options, has_images):
    root = tmp_path / "data"
    write_stacks(root, **options)
    if not has_images:
        shutil.rmtree(root / "images")
    settings = "" if has_images else "masks: 'masks/{case}.tif'\n"
    (root / "quorum.yaml").write_text(settings)
    with pytest.raises(InputError, match=r"no slice distance.*\[Z, 0.00001, 0.00001\]"):
        size_of_ball(root)
    # The files' own pixel size counts before this one.
    (root / "quorum.yaml").write_text(f"{settings}spacing_mm: [0.00005, 1, 1]")
    assert size_of_ball(root) == (pytest.approx(0.045, abs=0.001), "µm³")
    assert "your settings where" in describe_folder(root, needs_images=None).origins["spacing"]


def test_earlier_questions_about_such_stacks_keep_their_answers(tmp_path):
    for number in range(3):
        for name, values in (("raw", IMAGE + number), ("drawn", BALL)):
            path = tmp_path / f"x{number}/{name}/stack_{name}.tif"
            path.parent.mkdir(parents=True)
            tifffile.imwrite(path, np.roll(values, number, axis=2), **per_cm(1e6))
    with pytest.raises(InputError, match="Paste the one that is right"):
        describe_folder(tmp_path)


def test_the_offered_line_gives_an_image_the_spacing_of_the_others(tmp_path):
    write_stacks(tmp_path, "a", **ome(X=0.01, Y=0.01, Z=0.05))
    write_stacks(tmp_path, "b")
    with pytest.raises(InputError, match="1 of 2 images have no spacing") as question:
        describe_folder(tmp_path)
    (tmp_path / "quorum.yaml").write_text(question.value.answers[0])
    assert describe_folder(tmp_path).surveys["b"].spacing_mm == pytest.approx((5e-5, 1e-5, 1e-5))


def test_an_nrrd_without_a_spacing_is_measured_in_voxels_until_it_is_stated(tmp_path):
    root = tmp_path / "data"
    root.mkdir()
    write_nrrd(root / "images/a.nrrd", IMAGE)
    write_nrrd(root / "masks/a.nrrd", BALL)
    assert size_of_ball(root) == (BALL.sum(), "voxels")
    (root / "quorum.yaml").write_text("spacing_mm: [0.00005, 0.00001, 0.00001]")
    assert size_of_ball(root) == (pytest.approx(0.045, abs=0.001), "µm³")


def test_a_mask_for_which_itk_has_dropped_the_unit_still_fits(tmp_path):
    root = tmp_path / "data"
    (root / "masks").mkdir(parents=True)
    lines = ["space dimension: 3", "space directions: (0.01,0,0) (0,0.01,0) (0,0,0.05)"]
    lines += ["space origin: (1,2,3)", 'space units: "microns" "microns" "microns"']
    write_nrrd(root / "images/a.nrrd", IMAGE, *lines)
    mask = sitk.GetImageFromArray(BALL)
    mask.CopyInformation(sitk.ReadImage(root / "images/a.nrrd"))
    sitk.WriteImage(mask, root / "masks/a.nii.gz")
    assert size_of_ball(root) == (pytest.approx(0.045, abs=0.001), "µm³")


@pytest.mark.parametrize("top_label", [1, 300, 70_000])
@pytest.mark.parametrize("spacing_mm", [(0.002, 0.0003, 0.0005), (None, 0.5, 0.5), (None,) * 3])
@pytest.mark.parametrize(
    ("name", "depth"), [("a.png", 1), ("a.tif", 1), ("a.tif", 3), ("a.tif", 4)]
)
def test_a_written_mask_has_its_spacing_and_no_other(tmp_path, name, depth, spacing_mm, top_label):
    labels = min(top_label, 300 if name == "a.png" else top_label) * np.int32(BALL[5 : 5 + depth])
    write_labels(tmp_path / name, labels, Geometry.regular(labels.shape, spacing_mm))
    values, geometry = read_image(tmp_path / name)
    assert np.array_equal(values, labels[None])
    expected_mm = spacing_mm if depth > 1 else (None, *spacing_mm[1:])
    assert geometry.known_spacing_mm == pytest.approx(expected_mm)
    assert np.array_equal(Image.open(tmp_path / name), labels[0])
