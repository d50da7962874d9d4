"""With `register: rigid`, channels that were scanned in different positions form one image."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from dicom_factory import write_series
from heads import GRID, head, motion, tissues
from image_folders import make_seg
from scipy import ndimage

from quorum.cases.reading import grid_file, read_channels, read_masks
from quorum.core.errors import Dropped, InputError
from quorum.folders.description import describe_folder
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume
from quorum.inference.listing import list_images
from quorum.inference.preparation import with_channels

SETTINGS = "channels: [T1, T2]\n"
GREY = tissues().values == 2


def write_examination(root: Path, t1: np.ndarray | None = None) -> None:
    """Write a T2 with its SEG, and a T1 of the moved head with quite other coordinates."""
    values = {
        "T1": head("T1", GRID, motion()).values if t1 is None else t1,
        "T2": head("T2").values,
    }
    identity = {"PatientID": "P", "StudyInstanceUID": "1.3"}
    for number, name in enumerate(values, start=1):
        header = {"Modality": "MR", "SeriesDescription": name, "SeriesInstanceUID": f"1.2.{number}"}
        header |= {
            "FrameOfReferenceUID": f"1.4.{number}",
            "PixelSpacing": [2, 2],
            "SliceThickness": 4,
        }
        z_mm = (300 * number + 4 * np.arange(20)).tolist()
        slices = write_series(
            root / "p" / name, z_mm, values[name], RescaleIntercept=0, **header, **identity
        )
    make_seg(slices, np.uint8(GREY), "1.2.9", ["grey"], **identity).save_as(root / "p/seg.dcm")


def assert_aligned(values: np.ndarray) -> None:
    t1, t2 = values
    assert np.array_equal(t2, head("T2").values)
    assert np.corrcoef(t1.ravel(), head("T1").values.ravel())[0, 1] > 0.95


def test_series_in_two_frames_are_aligned_for_training_and_for_prediction(tmp_path):
    write_examination(tmp_path)
    (tmp_path / "quorum.yaml").write_text(f"{SETTINGS}register: rigid")
    description = describe_folder(tmp_path)
    (case,) = description.cases
    assert_aligned(read_channels(case, tmp_path).values)
    assert np.array_equal(
        read_masks(case, tmp_path).by_structure["grey"]["reader"].to_array(), GREY
    )

    # The model knows, so the folder of new images needn't say it.
    (tmp_path / "quorum.yaml").unlink()
    (tmp_path / "p/seg.dcm").unlink()
    model = SimpleNamespace(legend=description.legend, num_channels=2, takes_single_frames=False)
    (new,) = list_images(tmp_path, model)
    assert_aligned(read_channels(with_channels(new, model), tmp_path).values)
    model.legend = replace(description.legend, registers_channels=False)
    assert list_images(tmp_path, model)[0].dropped.reason == "other frame of reference"


def test_files_are_aligned_with_the_one_that_the_mask_lies_on(tmp_path):
    far = Geometry.regular(GRID.shape, GRID.spacing_mm, (500, 0, 0))
    for case in "ab":
        (tmp_path / case).mkdir()
        write_volume(tmp_path / case / "T1.nii.gz", head("T1", GRID, motion()).values, far)
        write_volume(tmp_path / case / "T2.nii.gz", *head("T2"))
        write_volume(tmp_path / case / "mask.nii.gz", GREY, GRID)
    patterns = "images: '{case}/T{channel}.nii.gz'\nmasks: '{case}/mask.nii.gz'\n"
    (tmp_path / "quorum.yaml").write_text(f"{patterns}register: rigid")
    assert_aligned(read_channels(describe_folder(tmp_path).cases[0], tmp_path).values)


@pytest.mark.parametrize("is_cropped", [False, True])
def test_files_on_one_grid_need_the_channel_that_the_mask_lies_on(tmp_path, is_cropped):
    box = [(2, 18), (4, 40), (4, 36)] if is_cropped else [(0, length) for length in GRID.shape]
    window = tuple(slice(*ends) for ends in box)
    for case in "ab":
        (tmp_path / case).mkdir()
        write_volume(tmp_path / case / "T1.nii.gz", head("T1", GRID, motion()).values, GRID)
        write_volume(tmp_path / case / "T2.nii.gz", *head("T2"))
        write_volume(tmp_path / case / "mask.nii.gz", GREY[window], GRID.part(box))
    settings = "images: '{case}/{channel,T.}.nii.gz'\nmasks: '{case}/mask.nii.gz'\nregister: rigid"
    for line in ("", "mask_channel: FLAIR"):
        (tmp_path / "quorum.yaml").write_text(f"{settings}\n{line}")
        with pytest.raises(InputError, match="whether that is T1 or T2") as question:
            describe_folder(tmp_path)
    (tmp_path / "quorum.yaml").write_text(f"{settings}\n{question.value.answers[1]}")
    description = describe_folder(tmp_path)
    case = description.cases[0]
    assert_aligned(read_channels(case, tmp_path).values)

    # A model keeps the same channel in place, whether or not a new image has a mask.
    model = SimpleNamespace(legend=description.legend, num_channels=2)
    for masks in ((), case.masks):
        new = with_channels(replace(case, masks=masks, mask_image=""), model)
        assert grid_file(new, ()).endswith("T2.nii.gz")


@pytest.mark.parametrize("is_head", [False, True], ids=["noise", "another head"])
def test_a_case_that_cannot_be_aligned_is_excluded(tmp_path, is_head):
    noise = np.random.default_rng(1).integers(0, 900, GRID.shape, np.int16)
    other = (ndimage.gaussian_filter(noise, (1, 2, 2)) - 400) * 6 * (tissues().values > 0)
    write_examination(tmp_path, other.astype(np.int16) if is_head else noise)
    (tmp_path / "quorum.yaml").write_text(f"{SETTINGS}register: rigid")
    (case,) = describe_folder(tmp_path).cases
    with pytest.raises(Dropped, match="registration failed"):
        read_channels(case, tmp_path)
