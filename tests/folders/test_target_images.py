"""A folder in which each image has a target: pairing, grids and scales."""

import numpy as np
import pytest
import SimpleITK as sitk
from dicom_factory import write_series
from image_folders import write
from pydicom.uid import generate_uid
from sample_steps import make_single_shard
from scipy import ndimage

from quorum.core.errors import InputError
from quorum.data.samples.fields import TARGET
from quorum.folders.description import describe_folder
from quorum.folders.summary import summarize

SHAPE = (3, 32, 32)
NAMES = ("p1", "p2", "p10")


def smooth(seed, scale=300, shape=SHAPE):
    field = ndimage.gaussian_filter(np.random.default_rng(seed).normal(size=shape), 2)
    return (scale * (field - field.min()) / np.ptp(field)).astype(np.float32)


def noisy(clean):
    return clean + np.random.default_rng(0).normal(0, clean.std() / 5, clean.shape).astype("f4")


def write_pairs(root, settings=""):
    """Write MR-like pairs, each with a brightness and a pixel size of its own."""
    for number, name in enumerate(NAMES, start=1):
        clean = smooth(number, scale=300 * number)
        write(root / f"full/{name}.nii.gz", clean, (number, number, 9))
        write(root / f"low/{name}_low.nii.gz", noisy(clean), (number, number, 9))
    (root / "quorum.yaml").write_text("targets: 'full/{case}.nii.gz'\n" + settings)
    return root


def test_the_images_and_masks_are_found_by_the_names_of_the_targets(tmp_path):
    write_pairs(tmp_path)
    mask = np.zeros(SHAPE, np.uint8)
    mask[1, 5:12, 5:12] = 1
    for number, name in enumerate(NAMES[:2], start=1):
        write(tmp_path / f"drawn/{name}.nii.gz", mask, (number, number, 9))
    description = describe_folder(tmp_path)
    assert {case.name: len(case.mask_files) for case in description.cases} == {
        "p1": 1,
        "p2": 1,
        "p10": 0,
    }
    assert all(case.images[0].endswith(f"{case.name}_low.nii.gz") for case in description.cases)
    assert any("fine detail" in line for line in summarize(description))


def test_two_kinds_of_images_are_a_question(tmp_path):
    write_pairs(tmp_path)
    for number, name in enumerate(NAMES):
        write(tmp_path / f"lower/{name}.nii.gz", smooth(number))
    with pytest.raises(InputError, match=r"images: '?low/\{case\}_low.* or .*lower/\{case\}"):
        describe_folder(tmp_path)


def test_samples_keep_their_voxels_and_the_target_has_the_scale_of_its_image(tmp_path):
    samples = make_single_shard(tmp_path, kind="folder", root=str(write_pairs(tmp_path / "data")))
    assert {tuple(size) for size in samples.size_vox} == {SHAPE}
    for number, name in enumerate(NAMES, start=1):
        index = samples.index_of[name]
        ((offset, gain),) = samples.columns["target_scale"][index]
        clean = smooth(number, scale=300 * number)
        assert samples.array(TARGET, index)[0] / gain + offset == pytest.approx(clean, abs=0.01)
        assert samples.image(index)[0] / gain + offset == pytest.approx(noisy(clean), abs=1 / gain)


def test_another_sequence_gets_a_scale_of_its_own(tmp_path):
    root = write_pairs(tmp_path / "data")
    for number, name in enumerate(NAMES, start=1):
        write(root / f"full/{name}.nii.gz", smooth(9, scale=10**number), (number, number, 9))
    samples = make_single_shard(tmp_path, kind="folder", root=str(root))
    assert not samples.columns["is_same_contrast"].any()
    assert samples.array(TARGET, 0) == pytest.approx(samples.array(TARGET, 1), abs=0.1)


def describe_pairs(root, to_target, gains, suffix=".nii.gz", settings=""):
    """Return the first case of pairs whose images and targets have gains (image, target)."""
    for number, (image_gain, target_gain) in enumerate(gains):
        clean = smooth(number, shape=(1, 48, 48))
        pair = {"low": image_gain * noisy(clean), "full": target_gain * to_target(clean)}
        for folder, values in pair.items():
            (root / folder).mkdir(exist_ok=True)
            sitk.WriteImage(sitk.GetImageFromArray(values), root / f"{folder}/p{number}{suffix}")
    (root / "quorum.yaml").write_text(f"targets: 'full/{{case}}{suffix}'\n{settings}")
    return describe_folder(root).cases[0]


STEADY = [(1, 1)] * 6
ALIKE = [(gain, gain) for gain in (1, 2, 4) * 2]
UNRELATED = list(zip((1, 2, 4) * 2, (2, 4, 1, 4, 1, 2), strict=True))


@pytest.mark.parametrize("gains", [STEADY, ALIKE])
def test_a_longer_exposure_is_measured(tmp_path, gains):
    target = describe_pairs(tmp_path, lambda clean: 20 * clean, gains).target_image
    assert target.is_same_contrast
    assert target.exposures[0].gain == pytest.approx(20, rel=0.02)


@pytest.mark.parametrize(
    ("gains", "suffix", "settings", "unit"),
    [
        (ALIKE, ".nii.gz", "", "absolute"),
        (STEADY, ".tif", "", "absolute"),
        (STEADY, ".nii.gz", "", "relative"),
        (UNRELATED, ".tif", "", "relative"),
        (UNRELATED, ".nii.gz", "channels: {image: absolute}", "absolute"),
        (ALIKE, ".nii.gz", "channels: {image: relative}", "relative"),
    ],
)
def test_another_contrast_has_fixed_scales_where_brightness_counts(
    tmp_path, gains, suffix, settings, unit
):
    case = describe_pairs(tmp_path, lambda clean: 300 - clean, gains, suffix, settings)
    assert not case.target_image.is_same_contrast
    assert [case.legend.channels[0].unit, case.target_image.channels[0].unit] == [unit, unit]


@pytest.mark.parametrize(
    ("shape", "origin", "cause"),
    [((3, 16, 16), (0, 0, 0), "16 x 16"), (SHAPE, (5, 0, 0), "5.0 voxels away")],
)
def test_a_target_on_another_grid_is_refused(tmp_path, shape, origin, cause):
    write_pairs(tmp_path)
    write(tmp_path / "full/p1.nii.gz", smooth(0, shape=shape), (1, 1, 9), origin)
    with pytest.raises(InputError, match=f"1 of 3 targets are on another grid.*p1.nii.*{cause}"):
        describe_folder(tmp_path)
    with (tmp_path / "quorum.yaml").open("a") as settings:
        settings.write("skips_unusable: true")
    assert [case.name for case in describe_folder(tmp_path).excluded] == ["p1"]


def test_a_target_that_is_stored_the_other_way_round_is_turned(tmp_path):
    root = write_pairs(tmp_path / "data")
    path = root / "full/p1.nii.gz"
    sitk.WriteImage(sitk.DICOMOrient(sitk.ReadImage(path), "ARI"), path)
    samples = make_single_shard(tmp_path, kind="folder", root=str(root))
    index = samples.index_of["p1"]
    assert (
        np.corrcoef(samples.image(index).ravel(), samples.array(TARGET, index).ravel())[0, 1] > 0.9
    )


def test_an_image_without_a_target_is_excluded_with_that_reason(tmp_path):
    (write_pairs(tmp_path) / "full/p2.nii.gz").unlink()
    (excluded,) = describe_folder(tmp_path).excluded
    assert (excluded.name, excluded.dropped.reason) == ("p2", "no target")


def test_dicom_series_are_paired_by_their_folders(tmp_path):
    for number, name in enumerate(NAMES):
        clean = smooth(number, scale=1200)
        for folder, pixels in (("full", clean), ("low", noisy(clean))):
            ids = {
                "PatientID": name,
                "SeriesInstanceUID": generate_uid(prefix=None),
                "Rows": 32,
                "Columns": 32,
            }
            write_series(tmp_path / folder / name, [0, 2, 4], pixels.astype(np.int16), **ids)
    (tmp_path / "quorum.yaml").write_text("targets: 'full/{case}/*.dcm'")
    cases = describe_folder(tmp_path).cases
    assert sorted(case.name for case in cases) == sorted(NAMES)
    assert all(case.series_files[0][0].startswith("low/") for case in cases)
    assert all(case.target_image.series_files[0][0].startswith("full/") for case in cases)
    assert cases[0].target_image.channels[0].unit == "HU"
