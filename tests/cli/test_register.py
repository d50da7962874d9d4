"""`quorum register` writes files that other programs can use."""

from pathlib import Path
from types import SimpleNamespace

from quorum.core.command_line import call_with_flags

import numpy as np
import pytest
import SimpleITK as sitk
from dicom_factory import write_series
from failing_disk import limited_file_size
from heads import FLAT_GRID, GRID, bend, head, motion, tissues
from image_folders import make_seg
from PIL import Image
from plain_dice import dice

from quorum.cli.register import register_images
from quorum.core.errors import DiskError, InputError
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume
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
