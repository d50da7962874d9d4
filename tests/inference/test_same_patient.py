"""What doesn't change the patient doesn't change the result, from files to masks."""

import functools
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import SimpleITK as sitk
from dicom_factory import ct_dataset
from hypothesis import given, settings
from hypothesis import strategies as st
from labelled_folders import made
from sample_steps import make_single_shard
from scipy import ndimage
from scipy.spatial.transform import Rotation

from quorum.folders.description import describe_folder
from quorum.folders.summary import summarize
from quorum.images.geometry import Geometry
from quorum.images.intensities import to_network_scale
from quorum.images.legend import Channel, Legend
from quorum.inference.description import SegmenterDescription
from quorum.inference.domain import Intensities, TrainingDomain
from quorum.inference.inferers.segmenter import SegmenterInferer
from quorum.inference.networks import Networks
from quorum.inference.predictor import Predictor
from quorum.inference.preparation import read_new_image
from quorum.learning.planning.fingerprint import extract_fingerprint

THICK_MM = (6.0, 1.0, 1.0)
ISOTROPIC_MM = (1.0, 1.0, 1.0)
SHAPE = (6, 36, 42)
AXIAL = np.eye(3)
CORONAL = np.array([[1, 0, 0], [0, 0, 1], [0, -1, 0]])
SAGITTAL = np.array([[0, 0, -1], [1, 0, 0], [0, -1, 0]])
STORED_AXES = st.tuples(st.permutations([0, 1, 2]), st.tuples(*[st.booleans()] * 3))
AS_IT_IS = ((0, 1, 2), (False, False, False))


def rotated(direction, axes: str, *angles_deg):
    return Rotation.from_euler(axes, angles_deg, degrees=True).as_matrix() @ direction


def patient(seed):
    """Return an MR (z, y, x) of a body with a bright organ off its middle, and the organ's mask."""
    mask = np.zeros(SHAPE, np.uint8)
    mask[1:4, 9:18, 21:33] = 1
    values = np.zeros(SHAPE)
    values[:, 6:-6, 6:-6] = 300
    noise = np.random.default_rng(seed).normal(0, 15, SHAPE)
    return np.abs(values + 400.0 * mask + noise).astype(np.int16), mask


def as_image(array, direction, spacing_mm=THICK_MM, stored_axes=AS_IT_IS):
    image = sitk.GetImageFromArray(array)
    image.SetSpacing(spacing_mm[::-1])
    image.SetDirection(np.ravel(direction).astype(float))
    order, flips = stored_axes
    return sitk.PermuteAxes(sitk.Flip(image, flips), order)


def write_folder(root: Path, directions, spacing_mm=THICK_MM):
    """Write a patient for each direction. Each stores its axes in another way."""
    random = np.random.default_rng(0)
    for seed, direction in enumerate(directions):
        stored_axes = (random.permutation(3).tolist(), (random.random(3) < 0.5).tolist())
        for folder, array in zip(("images", "masks"), patient(seed), strict=True):
            image = as_image(array, direction, spacing_mm, stored_axes)
            sitk.WriteImage(image, made(root / folder / f"p{seed}.nii.gz"))
    return root


def make_samples(folder: Path, directions, spacing_mm=THICK_MM, grid_mm=None):
    root = write_folder(folder / "data", directions, spacing_mm)
    return make_single_shard(folder / "out", spacing_mm=grid_mm, kind="folder", root=root)


class ShiftingNetwork(Networks):
    """Finds what is bright, but moves it, so that a rotated or mirrored input gives other masks."""

    def predict(self, crops):
        moved = ndimage.shift(crops, (0, 0, 0, 1, 3), order=0)
        yield np.clip(moved / 1000, 0, 1).astype(np.float32)

    def heat_map(self, crop, output):
        return None


def predictor_for(samples):
    indices = range(len(samples))
    intensities = [[Intensities.of(samples.image(index)[0])] for index in indices]
    model = SegmenterDescription(
        name="fixed",
        num_runs=1,
        legend=samples.legend,
        num_channels=1,
        image_unit="",
        spacing_zyx_mm=samples.spacing_zyx_mm,
        crop_vox=(1, 64, 64),
        domain=TrainingDomain.of(map(samples.geometry, indices), intensities, samples.legend),
        clinical={},
        structures=samples.structures,
        thresholds=[[0.7]],
        largest_component=(),
    )
    return Predictor([SegmenterInferer(model, ShiftingNetwork(), card=None)])


PLANES = {
    "isotropic": (AXIAL, ISOTROPIC_MM),
    "axial": (AXIAL, THICK_MM),
    "sagittal": (SAGITTAL, THICK_MM),
    # At 45 degrees to the patient's axes both across the slices and within them.
    "oblique": (rotated(SAGITTAL, "xz", 45, 45), THICK_MM),
}


@pytest.fixture(scope="module")
def samples_of(tmp_path_factory):
    """Return a function that makes a plane's samples once, however often `study` is set up."""

    @functools.cache
    def make(plane):
        direction, spacing_mm = PLANES[plane]
        directions = [rotated(direction, "xyz", tilt, -tilt, tilt) for tilt in (-3, 0, 3)]
        grid_mm = (spacing_mm[0], 1.5, 1.5)
        return make_samples(tmp_path_factory.mktemp("study"), directions, spacing_mm, grid_mm)

    return make


@pytest.fixture(scope="module", params=PLANES)
def study(request, samples_of):
    """Return a model's predictor, its samples, and the direction and spacing of its images."""
    samples = samples_of(request.param)
    return predictor_for(samples), samples, *PLANES[request.param]


def predict_file(predictor, image, path, stored_axes=AS_IT_IS):
    """Return the labels of an image that is saved, with the axes of `patient`, and the warnings."""
    sitk.WriteImage(image, made(path))
    result = predictor.predict(path, probabilities=False)
    order, flips = stored_axes
    labels = sitk.PermuteAxes(sitk.GetImageFromArray(result.labels), np.argsort(order).tolist())
    return sitk.GetArrayFromImage(sitk.Flip(labels, flips)), result.warnings


@pytest.fixture(scope="module")
def plain_labels(study, tmp_path_factory):
    """Return the labels of a new patient, whose file is stored in the plainest way."""
    predictor, _, direction, spacing_mm = study
    image = as_image(patient(100)[0], direction, spacing_mm)
    labels, _ = predict_file(predictor, image, tmp_path_factory.mktemp("plain") / "a.nii")
    return labels


@settings(max_examples=12, derandomize=True, deadline=None, database=None)
@given(
    stored_axes=STORED_AXES,
    tilts_deg=st.tuples(*[st.integers(-15, 15)] * 3),
    name=st.sampled_from(["a.nii.gz", "z 9.nii", "scan.nrrd", "0.mha"]),
    gain=st.sampled_from([1, 0.013, 37]),
    # Whole voxels of both grids. Otherwise, the two would differ by interpolation.
    border=st.sampled_from([0, 3, 9]),
)
def test_the_masks_are_the_same(
    study, plain_labels, tmp_path_factory, stored_axes, tilts_deg, name, gain, border
):
    predictor, _, direction, spacing_mm = study
    folder = tmp_path_factory.mktemp("new")
    values, _ = patient(100)
    assert plain_labels.sum() > 200

    margins = [(0, 0), (border, 0), (border, border)]
    changed = np.pad(values * np.float32(gain), margins)
    image = as_image(changed, rotated(direction, "xyz", *tilts_deg), spacing_mm, stored_axes)
    labels, warnings = predict_file(predictor, image, folder / name, stored_axes)
    np.testing.assert_array_equal(labels, np.pad(plain_labels, margins))
    assert not warnings


def test_a_series_gives_the_masks_of_its_volume(study, tmp_path):
    predictor, _, direction, spacing_mm = study
    values, _ = patient(100)
    for name, index in enumerate([3, 0, 5, 1, 4, 2]):
        ct_dataset(
            index,
            0,
            values[index],
            Modality="MR",
            RescaleIntercept=0,
            PixelSpacing=list(spacing_mm[1:]),
            ImageOrientationPatient=direction.T[:2].ravel().round(6).tolist(),
            ImagePositionPatient=(index * spacing_mm[0] * direction[:, 2]).round(4).tolist(),
        ).save_as(made(tmp_path / "series" / f"{name}.dcm"))
    (written,) = predictor.predict(tmp_path / "series").write(tmp_path, "new", dicom="none")
    image = as_image(values, direction, spacing_mm)
    resampled = sitk.Resample(sitk.ReadImage(written), image, interpolator=sitk.sitkNearestNeighbor)
    np.testing.assert_array_equal(
        sitk.GetArrayFromImage(resampled), predictor.predict(image).labels
    )


def test_more_air_or_less_of_the_body_hardly_changes_the_probabilities(study):
    """The scale of MR follows what is in view, so a voxel at the threshold may change sides."""
    predictor, _, direction, spacing_mm = study
    values, _ = patient(100)
    (expected,) = predictor.predict(as_image(values, direction, spacing_mm)).probabilities
    (less,) = predictor.predict(as_image(values[:5, :27], direction, spacing_mm)).probabilities
    # Rows near the ends are left out, since the network looks beyond them.
    np.testing.assert_allclose(less[:, :21], expected[:5, :21], atol=0.01)
    air = np.abs(np.random.default_rng(0).normal(0, 15, (6, 360, 42))).astype(np.int16)
    more = predictor.predict(as_image(np.hstack([values, air]), direction, spacing_mm))
    np.testing.assert_allclose(more.probabilities[0, :, 6:30], expected[:, 6:30], atol=0.01)
    (warning,) = more.warnings
    assert "the image measures 396 mm" in warning


def test_training_and_prediction_see_all_patients_alike(study, tmp_path):
    predictor, samples, direction, spacing_mm = study
    first = samples.readers(0)
    assert all(np.array_equal(samples.readers(index), first) for index in (1, 2))
    root = write_folder(tmp_path, [direction], spacing_mm)
    (case,) = describe_folder(root).cases
    prepared = read_new_image(case, root, predictor.models[0]).prepared
    stored = samples.image(list(samples.sample_id).index("p0"))
    # The two headers differ by a tilt, and so by rounding.
    np.testing.assert_allclose(prepared.values, stored, atol=1)


@pytest.mark.parametrize("study", ["axial"], indirect=True)
@pytest.mark.parametrize(
    ("change", "warning"),
    [
        (lambda values: as_image(values, SAGITTAL), "tilted by 90 degrees"),
        (lambda values: as_image(values[:2], AXIAL), "12 mm across its slices"),
        (lambda values: as_image(values[:, ::5, ::5], AXIAL, (6, 5, 5)), "3.3 times as coarse"),
        (lambda values: as_image(800 - values, AXIAL), "typical intensity"),
    ],
)
def test_an_unusual_image_gets_a_warning(study, change, warning):
    (message,) = study[0].predict(change(patient(100)[0])).warnings
    assert warning in message


def test_an_outlying_training_image_does_not_widen_what_is_usual():
    grids = [Geometry.regular((depth, 36, 42), THICK_MM) for depth in range(6, 15)]
    images = [[Intensities(0, median, 1000)] for median in range(300, 390, 10)]
    usual = TrainingDomain.of(grids, images, Legend())
    assert (usual.min_extent_mm[0], usual.max_extent_mm[0]) == (36, 84)
    grids.append(Geometry.regular((90, 400, 8), THICK_MM, direction=SAGITTAL))
    images.append([Intensities(-900, 900, 1000)])
    assert TrainingDomain.of(grids, images, Legend()) == usual


@pytest.mark.parametrize("study", ["axial"], indirect=True)
def test_a_case_warns_of_what_was_assumed_about_its_files(study, tmp_path):
    predictor, _, direction, spacing_mm = study
    (case,) = describe_folder(write_folder(tmp_path, [direction], spacing_mm)).cases
    case = replace(case, assumptions=("a guess",))
    assert read_new_image(case, tmp_path, predictor.models[0]).warnings == ("a guess",)


def test_slices_on_either_side_of_45_degrees_keep_their_pixels(tmp_path):
    directions = [rotated(SAGITTAL, "xz", *angles) for angles in [(43, 47), (47, 43)] * 2]
    samples = make_samples(tmp_path, directions)
    assert samples.spacing_zyx_mm == THICK_MM
    assert all(np.array_equal(samples.readers(k), samples.readers(0)) for k in range(4))
    lines = summarize(describe_folder(tmp_path / "data"))
    assert "spacing: 6 x 1 x 1 mm (the files' headers)" in lines
    assert "slices: oblique (the files' headers)" in lines


@pytest.mark.parametrize("spacing_mm", [THICK_MM, (2.5, 1.0, 1.0)])
def test_mixed_planes_each_keep_their_slices(tmp_path, spacing_mm):
    samples = make_samples(tmp_path, [AXIAL, CORONAL, SAGITTAL] * 2, spacing_mm)
    for index in range(6):
        np.testing.assert_array_equal(samples.readers(index)[0], patient(0)[1])
    fingerprint = extract_fingerprint(samples, range(6), (0, 1))
    assert fingerprint.mixes_planes
    assert fingerprint.left_right_axes == ("x", "z")


@pytest.mark.parametrize(
    ("direction", "first", "second", "is_pair"),
    [
        (SAGITTAL, np.s_[:2, 9:18, 21:33], np.s_[4:, 9:18, 21:33], True),
        (AXIAL, np.s_[:2, 9:18, 21:33], np.s_[4:, 9:18, 21:33], False),
        (SAGITTAL, np.s_[1:3, 3:33, 3:39], np.s_[3:5, 3:33, 3:39], True),
        (SAGITTAL, np.s_[1:3, 3:33, 3:39], np.s_[3:5, 8:28, 3:39], False),
    ],
    ids=["apart", "above each other", "touching halves", "touching, of other shapes"],
)
def test_left_and_right_come_from_the_patient(tmp_path, direction, first, second, is_pair):
    mask = np.zeros(SHAPE, np.uint8)
    mask[first] = 1
    mask[second] = 2
    for seed in range(2):
        for folder, array in {"images": patient(seed)[0], "masks": mask}.items():
            path = made(tmp_path / "data" / folder / f"p{seed}.nii.gz")
            sitk.WriteImage(as_image(array, direction), path)
    samples = make_single_shard(tmp_path / "out", kind="folder", root=tmp_path / "data")
    assert bool(extract_fingerprint(samples, range(2), (0, 1)).left_right_pair) == is_pair


def test_a_border_on_one_side_is_found_at_either_end_of_its_axis():
    image = np.random.default_rng(0).integers(300, 900, (1, 4, 20, 20), np.int16)
    image[..., 15:] = 0
    coverage = np.ones(image.shape[1:], bool)
    channels = [Channel("MR", "relative")]
    mirrored = to_network_scale(image[..., ::-1], coverage, channels)
    assert np.array_equal(to_network_scale(image, coverage, channels), mirrored[..., ::-1])
