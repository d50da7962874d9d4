"""Cubes around the lesions in a folder of CTs. All images here are synthetic."""

from pathlib import Path

import numpy as np
import pytest
import SimpleITK as sitk
from sample_steps import cube_of

from quorum.config.samples import SamplesConfig
from quorum.core.errors import InputError
from quorum.data.datasets.folder import FolderSource
from quorum.data.datasets.folder.lesions import reason_to_drop
from quorum.data.samples.alignment import judge_alignment, judge_own_alignment, shifted
from quorum.images.lesions import match_readers
from quorum.images.mask import Mask
from quorum.jobs.call import SnakemakeCall
from quorum.learning.baselines.rules import TrainingCase, fit_baseline

SHAPE = (24, 32, 48)
CENTERS = ((12, 16, 10), (12, 16, 24), (12, 16, 38))
# Each reader's label of the three lesions; 0 for a missed one.
LABELS = {"ann": (1, 2, 3), "bob": (2, 1, 0), "cem": (3, 0, 0)}


def ball(center, radius, shape=SHAPE) -> np.ndarray:
    return np.linalg.norm(np.moveaxis(np.indices(shape), 0, -1) - center, axis=-1) <= radius


def save(array: np.ndarray, path: Path, *, is_sagittal: bool = False) -> None:
    image = sitk.GetImageFromArray(array)
    path.parent.mkdir(parents=True, exist_ok=True)
    sitk.WriteImage(sitk.PermuteAxes(image, (1, 2, 0)) if is_sagittal else image, path)


def write_folder(root: Path, labels=LABELS, *, offset_hu=0, is_sagittal=False) -> Path:
    """Write two CTs with three lesions of 40 HU in tissue of 100 HU."""
    lesions = [ball(center, 4) for center in CENTERS]
    for number in range(2):
        hu = np.random.default_rng(number).normal(100, 3, SHAPE) - 60 * np.sum(lesions, axis=0)
        hu[:, :2] = -1000
        image = (hu + offset_hu).astype(np.int16)
        save(image, root / f"images/p{number}.nii.gz", is_sagittal=is_sagittal)
        for reader, numbers in labels.items():
            mask = np.tensordot(numbers, lesions, 1).astype(np.uint8)
            save(mask, root / f"masks_{reader}/p{number}.nii.gz", is_sagittal=is_sagittal)
    return root


def open_folder(root: Path, **selection) -> FolderSource:
    return FolderSource.parse({"kind": "folder", "root": str(root), "cubes": selection}, "a test")


@pytest.mark.parametrize(
    ("labels", "min_readers", "reasons"),
    [
        (LABELS, None, [None, "not marked by every reader", "not marked by every reader"]),
        (LABELS, 2, [None, None, "fewer than 2 readers"]),
        ({"ann": (1, 1, 1)}, None, [None, None, None]),
    ],
)
def test_lesions_are_matched_by_overlap_and_the_others_counted(
    tmp_path, labels, min_readers, reasons
):
    listed = open_folder(write_folder(tmp_path, labels), min_readers=min_readers).list_samples({})
    assert [sample.dropped and sample.dropped.reason for sample in listed] == reasons * 2


@pytest.mark.parametrize("is_sagittal", [False, True])
def test_a_cube_holds_its_lesion_and_only_the_readers_who_marked_it(tmp_path, is_sagittal):
    source = open_folder(write_folder(tmp_path, is_sagittal=is_sagittal), min_readers=2)
    kept = [sample for sample in source.list_samples({}) if not sample.dropped]
    grid = SamplesConfig(shape_vox=source.cube_shape_vox(kept, SamplesConfig(shape_vox="auto")))
    cubes = [cube_of(source, sample, grid) for sample in kept[:2]]

    assert source.legend().lesions == ("roi",)
    assert sorted(cube.labels["reader_names"] for cube in cubes) == ["ann, bob", "ann, bob, cem"]
    for cube in cubes:
        assert tuple(cube.labels["center_lps_mm"][::-1]) in CENTERS
        assert cube.labels["consensus_native_mm3"] == ball(CENTERS[0], 4).sum()
        assert np.median(cube.image[cube.readers > 0]) == pytest.approx(40, abs=8)


def test_instances_that_touch_get_a_cube_each(tmp_path):
    write_folder(tmp_path, {})
    first, second = ball(CENTERS[0], 4), ball((12, 16, 16), 3)
    for reader, numbers in {"ann": (1, 2), "bob": (7, 3)}.items():
        for number in range(2):
            mask = np.select([first, second], numbers).astype(np.uint8)
            save(mask, tmp_path / f"masks_{reader}/p{number}.nii.gz")
    (tmp_path / "quorum.yaml").write_text("instances: true")
    source = open_folder(tmp_path)
    listed = source.list_samples({})
    grid = SamplesConfig(shape_vox=(40, 40, 40))
    volumes = [cube_of(source, each, grid).labels["consensus_native_mm3"] for each in listed]
    assert sorted(volumes) == [(second & ~first).sum()] * 2 + [first.sum()] * 2


def test_boxes_are_refused(tmp_path):
    write_folder(tmp_path, {})
    (tmp_path / "boxes.csv").write_text("case,xmin,ymin,zmin,xmax,ymax,zmax\np0,4,9,2,20,18,5")
    with pytest.raises(InputError, match="folder has boxes"):
        open_folder(tmp_path).list_samples({})


@pytest.mark.parametrize(("step", "reason"), [(9, "empty consensus"), (6, None)])
def test_masks_that_only_touch_have_no_consensus(step, reason):
    masks = [Mask.of(ball((12, 16, 10 + reader * step), 4)) for reader in range(3)]
    (lesion,) = match_readers(masks, (1, 1, 1))
    dropped = reason_to_drop(lesion, None)
    assert (dropped and dropped.reason) == reason


def test_labels_that_may_be_kinds_of_lesions_need_a_choice(tmp_path):
    root = write_folder(tmp_path, {"ann": (1, 2, 2), "bob": (1, 2, 2)})
    with pytest.raises(InputError, match="several structures"):
        open_folder(root).list_samples({})
    assert len(open_folder(root, structure="label 2").list_samples({})) == 4


@pytest.mark.parametrize(
    ("labels", "offset_hu", "message"),
    [(LABELS, 1000, "not HU"), ({f"r{number}": (1, 1, 1) for number in range(9)}, 0, "9 readers")],
)
def test_what_no_cube_can_hold_is_refused(tmp_path, labels, offset_hu, message):
    root = write_folder(tmp_path, labels, offset_hu=offset_hu)
    with pytest.raises(InputError, match=f"{message}.*whole images"):
        open_folder(root).list_samples({})


def test_the_size_of_a_cube_needs_the_study_cubes(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    root = write_folder(tmp_path / "cts")
    flags = ["--config", "make_samples={shape_vox: [48, 48, 48]}"]
    with pytest.raises(InputError, match="--study cubes"):
        SnakemakeCall.build(flags, data=root).load_study()
    study = SnakemakeCall.build(flags, data=root, study="cubes").load_study()
    assert study.config.results.name == "cts_cubes"


def test_the_study_cubes_leaves_the_target_to_the_planner(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    study = SnakemakeCall.build([], data=write_folder(tmp_path / "cts"), study="cubes").load_study()
    assert study.experiment("unet").settings.as_written()["target"] == "auto"


def lesion_cubes(inside_hu: int) -> tuple[list[np.ndarray], list[np.ndarray]]:
    """Return twelve images with a lopsided lesion in tissue of 100 HU, and their masks."""
    shape = (28, 28, 28)
    masks = [ball((12,) * 3, 3 + k % 3, shape) | ball((17,) * 3, 2, shape) for k in range(12)]
    noise = np.random.default_rng(0).normal(0, 10, (len(masks), *shape))
    return list(np.where(masks, inside_hu, 100) + noise), masks


def failed_checks(images, masks) -> set[str]:
    checks = judge_own_alignment(images, masks, [None] * len(masks), np.ones(3))
    return {check.check.removeprefix("alignment, ") for check in checks if not check.is_passed}


@pytest.mark.parametrize("inside_hu", [40, 400])
def test_masks_of_dark_and_of_dense_lesions_are_aligned(inside_hu):
    images, masks = lesion_cubes(inside_hu)
    assert not failed_checks(images, masks)
    assert all(check.is_passed for check in judge_alignment(images, masks, [None] * len(masks)))


def test_shifted_mirrored_and_misplaced_masks_of_dark_lesions_are_found():
    images, masks = lesion_cubes(40)
    assert "shift_y" in failed_checks(images, [shifted(mask, 1, 1) for mask in masks])
    assert "flip_x" in failed_checks(images, [np.flip(mask, 2) for mask in masks])
    assert "displaced" in failed_checks(lesion_cubes(100)[0], masks)


def test_the_threshold_baseline_segments_dark_lesions():
    center = np.full(3, 12.0)
    mask = ball(center, 5, (24, 24, 24))
    case = TrainingCase(
        image=np.where(mask, 40, 100),
        coverage=np.ones_like(mask),
        box=np.array([(0, 0, 0), mask.shape]),
        click=center,
        center=center,
        diameter_mm=16,
        reference=mask,
    )
    numbers = fit_baseline("threshold", [case])
    assert 40 <= numbers["threshold_hu"] < 100
    assert numbers["training_dice"] == 1
