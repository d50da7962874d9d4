"""`quorum register` writes files that other programs can use."""

import json
from pathlib import Path
from types import SimpleNamespace

from quorum.core.command_line import call_with_flags

import numpy as np
import pytest
import SimpleITK as sitk
import tifffile
from dicom_factory import write_series
from failing_disk import limited_file_size
from heads import FLAT_GRID, GRID, bend, error_mm, head, motion, tissues
from image_folders import make_seg
from PIL import Image
from plain_dice import dice
from scipy import ndimage

from quorum.cases.case import MaskSource
from quorum.cases.label_files import read_labels, write_labels
from quorum.cases.outlines import NamedLabel
from quorum.cli.register import register_images
from quorum.core.errors import DiskError, InputError
from quorum.images.geometry import Geometry
from quorum.images.image_files import read_image, write_volume
from quorum.results.new_images import predictors

TRUE = sitk.CompositeTransform([motion(), bend()])


def read(path: Path) -> np.ndarray:
    return sitk.GetArrayFromImage(sitk.ReadImage(path))


def warped_by_itk(moving: Path, fixed: Path, transform: Path, interpolator: int) -> np.ndarray:
    images = sitk.ReadImage(moving), sitk.ReadImage(fixed)
    return sitk.GetArrayFromImage(
        sitk.Resample(*images, sitk.ReadTransform(transform), interpolator)
    )


@pytest.fixture
def pair(tmp_path) -> list[Path]:
    """The paths of a fixed image, a moving image and its mask."""
    volumes = {"Smith_T2": head("T2", GRID, TRUE), "Smith_T1": head("T1"), "Smith_seg": tissues()}
    for name, volume in volumes.items():
        write_volume(tmp_path / f"{name}.nii.gz", *volume)
    return [tmp_path / f"{name}.nii.gz" for name in volumes]


def test_the_outputs_are_what_itk_makes_of_the_transform(pair, tmp_path, capsys):
    fixed, moving, mask = pair
    out = tmp_path / "out"
    call_with_flags(register_images, [fixed, moving, "--masks", mask, "--out-folder", out])
    labels = read(out / "masks" / mask.name)
    assert dice(labels == 2, tissues(GRID, TRUE).values == 2) > 0.8
    assert np.array_equal(
        labels, warped_by_itk(mask, fixed, out / "transform.h5", sitk.sitkNearestNeighbor)
    )
    by_itk = warped_by_itk(moving, fixed, out / "transform.h5", sitk.sitkLinear)
    warped = read(out / "warped.nii.gz")
    assert warped.dtype == np.int16
    assert np.abs(warped - by_itk)[labels > 0].max() <= 1
    shared = (out / "index.html").read_text() + capsys.readouterr().out
    assert "folded" in shared
    assert "Smith" not in shared


def test_a_photograph_keeps_its_colours_and_gets_a_2d_transform(tmp_path):
    true = sitk.CompositeTransform([motion(FLAT_GRID), bend(FLAT_GRID)])
    grey = [
        (head(*args).values[0] // 4).clip(0).astype(np.uint8)
        for args in (("T2", FLAT_GRID, true), ("T1", FLAT_GRID))
    ]
    fixed, moving, mask = tmp_path / "a.png", tmp_path / "b.png", tmp_path / "masks/b.png"
    mask.parent.mkdir()
    Image.fromarray(grey[0]).save(fixed)
    Image.fromarray(np.dstack([grey[1], grey[1] // 2, grey[1]])).save(moving)
    Image.fromarray(tissues(FLAT_GRID).values[0]).save(mask)
    out = tmp_path / "out"
    register_images(fixed, moving, masks=(mask.parent,), out_folder=out)
    labels = read(out / "masks/b.png")
    assert dice(labels == 2, tissues(FLAT_GRID, true).values[0] == 2) > 0.9
    assert np.array_equal(
        labels, warped_by_itk(mask, fixed, out / "transform.h5", sitk.sitkNearestNeighbor)
    )
    assert read(out / "warped.png").shape == (88, 80, 3)
    assert sitk.ReadTransform(out / "transform_3d.h5").GetDimension() == 3


def test_a_dicom_series_is_warped_with_its_seg(pair, tmp_path):
    z_mm = (5 + 4 * np.arange(20)).tolist()
    header = {"PixelSpacing": [2, 2], "SliceThickness": 4, "RescaleIntercept": 0}
    slices = write_series(tmp_path / "series", z_mm, head("T1").values, (-30, 10), **header)
    make_seg(slices, np.uint8(tissues().values == 2), "1.2.99", ["grey"]).save_as(
        tmp_path / "seg.dcm"
    )
    out = tmp_path / "out"
    register_images(pair[0], tmp_path / "series", masks=(tmp_path / "seg.dcm",), out_folder=out)
    assert dice(read(out / "masks/seg/grey.nii.gz") > 0, tissues(GRID, TRUE).values == 2) > 0.8


def write_scan(folder: Path, values: np.ndarray, **changes) -> Path:
    header = {"PixelSpacing": [2, 2], "SliceThickness": 4, "FrameOfReferenceUID": "1.2.4"}
    write_series(folder, (5 + 4 * np.arange(20)).tolist(), values, (-30, 10), **header | changes)
    return folder


@pytest.mark.parametrize(
    "changes", [{}, {"FrameOfReferenceUID": "1.2.5"}, {"PatientID": "another"}], ids=str
)
def test_a_scan_with_few_edges_keeps_its_position_only_in_its_own_frame(tmp_path, capsys, changes):
    noise = np.random.default_rng(5).normal(size=GRID.shape)
    uptake = np.int16((tissues().values > 0) * (500 + 2000 * ndimage.gaussian_filter(noise, 2)))
    fixed = write_scan(tmp_path / "ct", head("T1").values)
    moving = write_scan(tmp_path / "uptake", uptake, **changes)
    if changes:
        with pytest.raises(InputError, match="don't seem to show the same thing"):
            register_images(fixed, moving, out_folder=tmp_path / "out")
        return
    register_images(fixed, moving, out_folder=tmp_path / "out")
    transform = sitk.ReadTransform(tmp_path / "out/transform.h5")
    assert transform.TransformPoint((9, 50, 40)) == pytest.approx((9, 50, 40))
    assert "share a frame of reference" in capsys.readouterr().out


@pytest.mark.parametrize("method", ["rigid", "deformable"])
def test_a_motion_within_one_frame_is_still_undone(tmp_path, method):
    true = bend() if method == "deformable" else sitk.TranslationTransform(3, (2, -2, 0))
    fixed = write_scan(tmp_path / "t2", head("T2", GRID, true).values)
    moving = write_scan(tmp_path / "t1", head("T1").values)
    register_images(fixed, moving, method=method, out_folder=tmp_path / "out")
    found = sitk.ReadTransform(tmp_path / "out/transform.h5")
    assert error_mm(found, true) < error_mm(sitk.Transform(), true) / 2


def test_bad_input_gets_an_error_and_no_output(pair, tmp_path):
    fixed, moving, _ = pair
    out, far = tmp_path / "out", tmp_path / "far.nii.gz"
    write_volume(far, tissues().values, Geometry.regular(GRID.shape, GRID.spacing_mm, (999, 0, 0)))
    for images, masks, message in [
        ((fixed, far), (), "don't overlap"),
        ((fixed, moving), (far,), "mask .* can't be used"),
        ((fixed, moving), (tmp_path / "none",), "no mask at"),
        ((fixed, tmp_path / "none"), (), "doesn't exist"),
        ((fixed, tmp_path), (), "holds 0 DICOM images"),
    ]:
        with pytest.raises(InputError, match=message):
            register_images(*images, masks=masks, out_folder=out)
    assert not out.exists()


def test_an_earlier_result_that_is_an_input_stays(pair, tmp_path):
    out = tmp_path / "out"
    register_images(*pair[:2], masks=(pair[2],), out_folder=out, method="rigid")
    for moving, masks in ((out / "warped.nii.gz", ()), (pair[0], (out / "masks",))):
        with pytest.raises(InputError, match="is an input of this command"):
            register_images(pair[0], moving, masks=masks, out_folder=out)
    assert (out / "masks" / pair[2].name).exists()


def test_a_full_disk_is_reported(pair, tmp_path):
    with pytest.raises(DiskError), limited_file_size(1000):
        register_images(*pair[:2], out_folder=tmp_path / "out", method="rigid")
    assert not (tmp_path / "out").exists()


class TissueModel:
    """Stands in for a segmenter that knows each image's tissues, and sees a lesion in only one."""

    segmenter = True

    def predict(self, path: str, *, probabilities: bool) -> SimpleNamespace:
        is_fixed = "T2" in path
        labels = tissues(GRID, TRUE if is_fixed else None).values
        masks = {"grey": labels == 2, "white": labels == 3, "lesion": (labels == 1) & is_fixed}
        return SimpleNamespace(names=tuple(masks), mask=masks.get)


def test_a_models_masks_guide_the_deformation(pair, tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(predictors, "load_predictor", lambda *_: TissueModel())
    scores = []
    for models in ((), (Path("model"),)):
        register_images(*pair[:2], masks=(pair[2],), out_folder=tmp_path / "out", models=models)
        labels = read(tmp_path / "out/masks" / pair[2].name)
        scores.append(dice(labels == 2, tissues(GRID, TRUE).values == 2))
    assert scores[1] > scores[0] + 0.01
    assert "finds lesion in only one image" in caplog.text


def write_section(path: Path, values: np.ndarray, pixel_um: float | None) -> Path:
    pixels = np.uint8(values / values.max() * 255)
    if pixel_um is None:
        tifffile.imwrite(path, pixels)
    else:
        fields = {"unit": "um", "axes": "ZYX"}
        resolution = (1 / pixel_um, 1 / pixel_um)
        tifffile.imwrite(path, pixels, imagej=True, resolution=resolution, metadata=fields)
    return path


@pytest.mark.parametrize(("fixed_um", "moving_um"), [(0.5, 0.5), (0.5, None), (None, 0.5)])
def test_the_outputs_have_the_fixed_images_pixel_size(tmp_path, fixed_um, moving_um):
    section = head("T1", FLAT_GRID).values.clip(0)
    is_grey = tissues(FLAT_GRID).values == 2
    fixed = write_section(tmp_path / "fixed.tif", section, fixed_um)
    moving = write_section(tmp_path / "moving.tif", np.roll(section, 4, axis=2), moving_um)
    masks = (tmp_path / "a.png", write_section(tmp_path / "b.tif", np.roll(is_grey, 4, 2), None))
    Image.open(masks[1]).save(masks[0])
    out = tmp_path / "out"
    register_images(fixed, moving, masks=masks, out_folder=out, method="rigid")
    pixel_mm = fixed_um and fixed_um / 1000
    for name in ("warped.tif" if fixed_um else "warped.png", "masks/a.png", "masks/b.tif"):
        values, geometry = read_image(out / name)
        assert geometry.known_spacing_mm == pytest.approx((None, pixel_mm, pixel_mm))
    assert dice(values[0] > 0, is_grey) > 0.98


def test_stacks_need_their_slice_distance(tmp_path):
    volume = head("T1").values.clip(0)
    fixed = write_section(tmp_path / "fixed.tif", volume, 0.02)
    moving = write_section(tmp_path / "moving.tif", np.roll(volume, 3, axis=2), 0.02)
    out = tmp_path / "out"
    with pytest.raises(InputError, match=r"spacing_mm: \[Z, 0.00002, 0.00002\]"):
        register_images(fixed, moving, out_folder=out, method="rigid")
    (tmp_path / "quorum.yaml").write_text("spacing_mm: [0.00004, 0.00002, 0.00002]")
    register_images(fixed, moving, out_folder=out, method="rigid")
    values, geometry = read_image(out / "warped.tif")
    assert geometry.spacing_mm == pytest.approx((4e-5, 2e-5, 2e-5))
    assert np.corrcoef(values.ravel(), volume.ravel())[0, 1] > 0.98


@pytest.mark.parametrize("name", ["a.seg.nrrd", "a.nii.gz"])
def test_a_warped_mask_keeps_its_segments_names(pair, tmp_path, name):
    segments = (NamedLabel("fluid", 0, 1), NamedLabel("grey matter", 0, 2))
    _, geometry = read_image(pair[1])
    labels = tissues().values
    write_labels(tmp_path / name, labels * (labels < 3), geometry, segments)
    out = tmp_path / "out"
    register_images(*pair[:2], masks=(tmp_path / name,), out_folder=out, method="rigid")
    assert read_labels(MaskSource(str(out / "masks" / name))).segments == segments


def test_named_outlines_become_a_file_each(tmp_path):
    section = head("T1", FLAT_GRID).values.clip(0)
    image = write_section(tmp_path / "image.tif", section, None)
    shapes = [
        {"label": name, "points": [[x, 10], [x + 8, 20]], "shape_type": "rectangle"}
        for name, x in (("left", 10), ("right", 30))
    ]
    _, height, width = section.shape
    content = {
        "shapes": shapes,
        "imagePath": "image.tif",
        "imageHeight": height,
        "imageWidth": width,
    }
    (tmp_path / "a.json").write_text(json.dumps(content))
    out = tmp_path / "out"
    register_images(image, image, masks=(tmp_path / "a.json",), out_folder=out, method="rigid")
    left, right = (read(out / f"masks/a/{name}.png") for name in ("left", "right"))
    assert (left[15, 14], left[15, 34], right[15, 14], right[15, 34]) == (1, 0, 0, 1)
