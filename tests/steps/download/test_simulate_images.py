"""The phantom scanner: geometry, labels, true surfaces, noise, and the limits of a threshold."""

import dataclasses
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pydicom
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from needs import require
from phantom_inputs import write_inputs
from scipy import ndimage

from quorum.core.errors import InputError
from quorum.core.seeding import seeded_rng
from quorum.core.tables import read_table
from quorum.data.datasets.lidc.latent import Latent, read_latent, write_latent
from quorum.data.datasets.lidc.nodules import Nodule
from quorum.data.datasets.phantom.chest import Chest, NoduleSite, lung_with_sites, make_chest
from quorum.data.datasets.phantom.dicom import phantom_uid
from quorum.data.datasets.phantom.nodules import (
    WALL_CONTACT_MM,
    Tissue,
    make_body,
    slice_cells,
    to_sub_planes,
)
from quorum.data.datasets.phantom.patient import make_patient, needed_slices, scan_patient
from quorum.data.datasets.phantom.scanner import interpolate_nodes, noise_slices, render_slices
from quorum.data.datasets.phantom.series import RealSeries, simulate_series
from quorum.data.datasets.phantom.slab import AXIAL_PIXELS, Slab
from quorum.data.datasets.phantom.vessels import NO_TUBES, feeding_vessels
from quorum.data.samples.listing import read_listing
from quorum.images.contours import annotation_mask, contour_box
from scripts.download.simulate_images import simulate_images

pytestmark = pytest.mark.integration

ROTATED = "LIDC-IDRI-0262"
THICK = "LIDC-IDRI-0001"
UNEVEN = "LIDC-IDRI-0002"
# DICOM's root for UIDs that no organisation has issued.
UUID_ROOT = "2.25."
MAX_UID_LENGTH = 64


def made_up_scans() -> list[dict[str, object]]:
    """Return three scans: rotated rows and columns, thick slices, and slices with a gap.

    The first is rotated because of its id, which is in `_ROTATED_PATIENTS` of phantom/series.py.
    """
    z_with_gap_mm = np.concatenate([np.arange(-300, -210, 2.0), np.arange(-190, -150, 2.0)])
    shared = {"pixel_mm": 0.7, "thickness_mm": 2.5}
    return [
        {
            **shared,
            "patient_id": ROTATED,
            "z_mm": np.arange(-340, -100, 2.5),
            "nodules": [{"row": 300, "column": 130, "z_mm": -200.0, "radius_mm": 7.0}],
        },
        {
            "pixel_mm": 0.8125,
            "thickness_mm": 5.0,
            "patient_id": THICK,
            "z_mm": np.arange(0, 300, 5.0) + 0.5,
            "nodules": [{"row": 250, "column": 390, "z_mm": 120.0, "radius_mm": 10.0}],
        },
        {
            **shared,
            "patient_id": UNEVEN,
            "z_mm": z_with_gap_mm,
            "nodules": [{"row": 220, "column": 150, "z_mm": -222.0, "radius_mm": 6.0}],
        },
    ]


def simulate(paths: dict[str, Path], folder):
    """Run the step, and return its table `files`."""
    outputs = {"out_folder": folder / "shard00", "out_files": folder / "shard00.csv"}
    simulate_images(**paths, **outputs)
    return read_table(folder / "shard00.csv", "files")


def nodule_of(inputs, patient_id) -> Nodule:
    """Return a patient's only nodule."""
    (listed,) = (
        sample for sample in read_listing(inputs["assignment"]) if sample.patient_id == patient_id
    )
    return listed.recipe_as(Nodule)


@pytest.fixture(scope="module")
def inputs(tmp_path_factory):
    """Return the paths of the tables of three synthetic scans."""
    return write_inputs(tmp_path_factory.mktemp("inputs"), made_up_scans())


@pytest.fixture(scope="module")
def files(inputs, tmp_path_factory):
    """Return the index of the three phantom series."""
    return simulate(inputs, tmp_path_factory.mktemp("phantoms"))


def of_patient(files, inputs, patient_id):
    """Return one patient's files, their datasets in ascending z, and the nodule."""
    nodule = nodule_of(inputs, patient_id)
    series_files = files[files["series_uid"] == nodule.series_uid]
    slices = [pydicom.dcmread(path) for path in series_files["path"]]
    slices.sort(key=lambda dataset: float(dataset.ImagePositionPatient[2]))
    return series_files, slices, nodule


@pytest.mark.parametrize("patient_id", [ROTATED, THICK, UNEVEN])
def test_slices_lie_where_the_real_ones_do(files, inputs, patient_id):
    _, slices, nodule = of_patient(files, inputs, patient_id)
    scan = next(scan for scan in made_up_scans() if scan["patient_id"] == patient_id)
    z_mm = np.array([float(dataset.ImagePositionPatient[2]) for dataset in slices])
    first = int(np.flatnonzero(scan["z_mm"] == z_mm[0])[0])
    np.testing.assert_array_equal(z_mm, scan["z_mm"][first : first + len(z_mm)])
    # The nodule's cube extends 20 mm above and below it.
    assert z_mm[0] <= nodule.center_z_mm - 20
    assert z_mm[-1] >= nodule.center_z_mm + 20
    assert len(z_mm) < len(scan["z_mm"])
    assert {float(dataset.PixelSpacing[0]) for dataset in slices} == {scan["pixel_mm"]}
    assert {float(dataset.SliceThickness) for dataset in slices} == {scan["thickness_mm"]}


def test_rotated_series_keep_their_direction(files, inputs):
    for patient_id, sign in ((ROTATED, -1), (THICK, 1)):
        _, slices, _ = of_patient(files, inputs, patient_id)
        assert [float(v) for v in slices[0].ImageOrientationPatient] == [sign, 0, 0, 0, sign, 0]
        x_mm, y_mm, _ = (float(value) for value in slices[0].ImagePositionPatient)
        # The axes run from the first pixel through the centre, at 0.
        assert np.sign(x_mm) == np.sign(y_mm) == -sign


def test_phantoms_are_labelled_in_table_and_headers_and_have_uids_of_their_own(files, inputs):
    assert set(files["data_kind"]) == {"phantom"}
    for patient_id in (ROTATED, THICK, UNEVEN):
        series_files, slices, nodule = of_patient(files, inputs, patient_id)
        for dataset in slices:
            assert dataset.QualityControlImage == "YES"
            assert list(dataset.ImageType)[:2] == ["DERIVED", "SECONDARY"]
            assert "PHANTOM" in dataset.SeriesDescription
            assert dataset.PatientName.family_name == dataset.Manufacturer == "QUORUM PHANTOM"
            assert dataset.PatientID == f"PHANTOM-{patient_id}"
            for name in ("StudyInstanceUID", "SeriesInstanceUID", "SOPInstanceUID"):
                assert dataset[name].value.startswith(UUID_ROOT)
                assert len(dataset[name].value) <= MAX_UID_LENGTH
            assert dataset.FrameOfReferenceUID.startswith(UUID_ROOT)
        assert set(series_files["series_uid"]) == {nodule.series_uid}
        assert set(series_files["images_uid"]) == {slices[0].SeriesInstanceUID}
    assert files["sop_instance_uid"].is_unique


def test_dicom_is_valid(files):
    require(shutil.which("dciodvfy") is not None, "dciodvfy (Debian's dicom3tools)")
    for _, series_files in files.groupby("series_uid"):
        for path in (series_files["path"].iloc[0], series_files["path"].iloc[-1]):
            result = subprocess.run(["dciodvfy", path], capture_output=True, text=True)
            lines = (result.stdout + result.stderr).splitlines()
            assert "CTImage" in lines
            assert [line for line in lines if line.startswith("Error")] == []


@pytest.mark.parametrize(
    ("seed", "cube_mm", "is_same_nodule", "is_same_slice"),
    [(0, None, True, True), (1, None, False, False), (0, (40.0, 80.0, 80.0), True, False)],
    ids=["same seed", "other seed", "only the cube is rendered"],
)
def test_same_seed_same_pixels_whatever_else_is_in_the_shard(
    files, inputs, tmp_path, seed, cube_mm, is_same_nodule, is_same_slice
):
    """One series is simulated alone, and compared with itself in `files`, which has the seed 0."""
    series_files, slices, nodule = of_patient(files, inputs, THICK)
    tables = [read_table(inputs[name], name) for name in ("series", "slices")]
    real = RealSeries.from_tables(nodule.series_uid, *tables)
    written = simulate_series(tmp_path, real, [nodule], cube_mm, seed)
    middle = 5  # a slice through the nodule
    file = written[middle]
    alone = pydicom.dcmread(tmp_path / file.path).pixel_array
    in_shard = slices[middle].pixel_array

    # The nodule's centre is at (250, 390), and 80 mm are 98 pixels.
    cube = np.s_[200:300, 340:440]
    assert np.array_equal(alone[cube], in_shard[cube]) is is_same_nodule
    assert np.array_equal(alone, in_shard) is is_same_slice
    assert (file.sop_instance_uid in set(series_files["sop_instance_uid"])) is is_same_nodule


@pytest.mark.parametrize("other_column", [120, 275, 300], ids=["apart", "adjacent", "overlapping"])
def test_two_cubes_have_the_pixels_of_the_whole_slices(files, inputs, other_column):
    _, slices, nodule = of_patient(files, inputs, THICK)
    z_mm = np.array([float(dataset.SliceLocation) for dataset in slices])
    slab = Slab(z_mm, float(slices[0].PixelSpacing[0]), float(slices[0].SliceThickness))
    patient = make_patient([nodule], slab, (z_mm[0] - 100, z_mm[-1] + 100), seed=0)
    nodules = [nodule, dataclasses.replace(nodule, center_column_px=other_column)]
    whole, cubes = (
        np.stack(list(scan_patient(patient, nodules, cube_mm, np.random.default_rng(0))))
        for cube_mm in (None, (40.0, 80.0, 80.0))
    )
    assert cubes.size < whole.size
    for column in (390, other_column):
        cube = np.s_[:, 200:300, column - 50 : column + 50]
        np.testing.assert_array_equal(cubes[cube], whole[cube])


@pytest.mark.parametrize("patient_id", [ROTATED, THICK, UNEVEN])
def test_the_true_mask_is_on_the_series_grid_and_matches_the_readers_majority(
    files, inputs, patient_id
):
    series_files, slices, nodule = of_patient(files, inputs, patient_id)
    path = Path(series_files["path"].iloc[0]).with_name("latent.h5")
    latent, z_mm = read_latent(path, nodule.sample_id)
    np.testing.assert_array_equal(
        z_mm, [float(dataset.ImagePositionPatient[2]) for dataset in slices]
    )

    box = contour_box([contour for reader in nodule.contours for contour in reader], z_mm)
    votes = np.mean([annotation_mask(reader, z_mm, box) for reader in nodule.contours], axis=0)
    in_series = np.zeros((len(z_mm), AXIAL_PIXELS, AXIAL_PIXELS), bool)
    stop_zyx = np.add(latent.start_zyx, latent.mask.shape)
    in_series[tuple(map(slice, latent.start_zyx, stop_zyx))] = latent.mask
    in_box = in_series[tuple(slice(*ends) for ends in box)]
    assert in_box.sum() == in_series.sum() > 0
    assert dice(in_box, votes >= 0.5) > 0.8


def test_a_missing_file_of_latent_surfaces_is_refused(tmp_path):
    with pytest.raises(InputError, match="can't be read"):
        read_latent(tmp_path / "latent.h5", "a")


def test_a_latent_surface_is_read_back_only_under_its_nodules_id(tmp_path):
    path = tmp_path / "latent.h5"
    mask = np.ones((2, 3, 4), bool)
    write_latent(path, {"a": Latent(mask, (1, 2, 3))}, z_mm=[0, 1, 2])
    latent, z_mm = read_latent(path, "a")
    assert latent.start_zyx == (1, 2, 3)
    np.testing.assert_array_equal(latent.mask, mask)
    np.testing.assert_array_equal(z_mm, [0, 1, 2])
    with pytest.raises(InputError, match=r"no latent surface .* of the nodule b"):
        read_latent(path, "b")


def dice(first, second) -> float:
    """Return the Dice of two masks."""
    return 2 * (first & second).sum() / max(first.sum() + second.sum(), 1)


def ball(radius_px: float, length: int) -> np.ndarray:
    """Return a ball in the middle of a cube of `length` voxels a side: bool (z, y, x)."""
    index = np.indices((length,) * 3) - (length - 1) / 2
    return (index**2).sum(axis=0) <= radius_px**2


def render_ball(attachment: str):
    """Return a noise-free image [HU] of a ball with a radius of 8 mm, and the ball's mask.

    Both are cubes (z, y, x) of 41 voxels of 1 mm. `attachment` is what the ball touches: "none",
    "vessel" or "wall".
    """
    slab = Slab(np.arange(-25.0, 26.0), 1.0, 1.0)
    # A chest whose right lung contains the image's centre.
    chest = make_chest(AXIAL_PIXELS * 0.7, (-150.0, 150.0), seeded_rng(0, "chest"))
    center_mm = np.array([-85.0, 0.0, 0.0])
    nearest_to_wall_mm = center_mm - np.array([8.0, 0.0, 0.0])  # a point on the ball's surface
    # The signed distance to the lungs is negative inside them.
    gap_to_wall_mm = -float(lung_with_sites(chest, *nearest_to_wall_mm))
    # For "wall", the wall is bent across that gap, until it touches the ball.
    shift_mm = gap_to_wall_mm + WALL_CONTACT_MM if attachment == "wall" else 0.0
    site = NoduleSite(center_mm, 8.5, attachment, nearest_to_wall_mm, shift_mm)
    chest = chest.with_site(site)
    mask = ball(8.0, 21)
    # The mask's first voxel is 10 before the ball's centre along each axis; z = 0 is slice 25.
    corner = (15, round(float(slab.row_of(0))) - 10, round(float(slab.column_of(-85))) - 10)
    latent = Latent(mask, corner)
    body = make_body(latent, slab, Tissue(), seeded_rng(0, "body"))
    tubes = feeding_vessels(NO_TUBES, chest, seeded_rng(0, "vessel"))
    texture = np.zeros((len(slab.z_mm), AXIAL_PIXELS // 4 + 1, AXIAL_PIXELS // 4 + 1), np.float32)
    image = render_slices(chest, slab, tubes, [body], texture)
    # The mask's 21 voxels, and 10 more on each side.
    window = tuple(slice(start - 10, start + 31) for start in corner)
    return image[window], np.pad(mask, 10)


def central_component(image) -> np.ndarray:
    """Return the connected voxels above -500 HU at the centre of a cube (z, y, x), as a mask."""
    labels, _ = ndimage.label(image > -500)
    middle = labels[tuple(length // 2 for length in image.shape)]
    return labels == middle if middle else np.zeros(image.shape, bool)


def test_a_rendered_nodule_thresholded_at_half_its_contrast_is_its_true_mask():
    image, mask = render_ball("none")
    half = (image[mask].max() + np.median(image[~mask])) / 2
    assert dice(image > half, mask) > 0.98
    np.testing.assert_allclose((image > half).sum(), mask.sum(), rtol=0.05)


@pytest.mark.parametrize(("attachment", "limit"), [("vessel", 0.85), ("wall", 0.5)])
@pytest.mark.slow
def test_a_threshold_fails_where_a_nodule_is_attached(attachment, limit):
    free_image, mask = render_ball("none")
    assert dice(central_component(free_image), mask) > 0.95
    image, mask = render_ball(attachment)
    assert dice(central_component(image), mask) < limit
    # Attached structures don't hide the rest of the surface: most of the shell is still lung.
    shell = ndimage.binary_dilation(mask, iterations=3) & ~ndimage.binary_dilation(mask)
    assert (image[shell] < -700).mean() > 0.6


@pytest.mark.parametrize("correlation", [0.0, 0.5])
def test_noise_has_the_stated_size_and_correlations(correlation):
    rng = np.random.default_rng(0)
    planes = noise_slices((512, 512), sigma_hu=25.0, correlation=correlation, rng=rng)
    noise = np.stack([next(planes) for _ in range(8)])
    np.testing.assert_allclose(noise.std(axis=(1, 2)), 25.0, rtol=0.02)
    assert abs(noise.mean()) < 0.5
    along_z = np.corrcoef(noise[2].ravel(), noise[3].ravel())[0, 1]
    np.testing.assert_allclose(along_z, correlation, atol=0.03)
    along_x = np.corrcoef(noise[:, :, :-1].ravel(), noise[:, :, 1:].ravel())[0, 1]
    assert along_x > 0.5  # within a slice, the noise is smooth whatever `correlation` is


def test_the_image_carries_the_noise_that_was_asked_for(files, inputs):
    _, slices, _ = of_patient(files, inputs, ROTATED)
    image = slices[3].pixel_array.astype(float) + float(slices[3].RescaleIntercept)
    # The corner is air, -1000 HU. The scanner's lower limit cuts off some of its noise.
    corner = image[4:60, 4:60]
    assert abs(np.median(corner) + 1000) < 5
    # Only the upper half of the noise is intact. Its root mean square is the noise's sigma, which
    # `simulate` sets to 25 HU.
    above = corner[corner > -1000] + 1000
    np.testing.assert_allclose(np.sqrt((above**2).mean()), 25.0, rtol=0.1)


@settings(max_examples=30, deadline=None)
@given(st.integers(1, 6), st.floats(0.6, 5.0), st.integers(2, 5), st.integers(0, 2**32 - 1))
def test_resampling_a_mask_to_thinner_planes_keeps_its_volume(num_slices, spacing_mm, size, seed):
    rng = np.random.default_rng(seed)
    mask = np.zeros((num_slices + 2, size + 8, size + 8), bool)
    mask[1:-1, 4:-4, 4:-4] = rng.random((num_slices, size, size)) < 0.8
    mask[1, 4, 4] = True  # never empty
    z_mm = np.arange(len(mask)) * spacing_mm
    share, _, thicknesses_mm = to_sub_planes(mask, z_mm)
    volume = (share.sum(axis=(1, 2)) * thicknesses_mm).sum()
    np.testing.assert_allclose(volume, mask.sum() * spacing_mm, rtol=0.01)
    # Nothing spreads to the first or last rows.
    assert share[:, :2].max() == share[:, -2:].max() == 0


def test_slices_next_to_a_gap_do_not_swell():
    """Towards the gap, a slice extends 3/4 of the usual 2 mm instead of a half."""
    low, high = slice_cells(np.array([0.0, 2, 4, 42, 44]))
    np.testing.assert_allclose(high - low, [2, 2, 2.5, 2.5, 2])


def test_uids_are_equal_for_equal_arguments_and_differ_otherwise():
    assert phantom_uid("series", "1.2", 0) == phantom_uid("series", "1.2", 0)
    many = {phantom_uid("series", f"1.2.{k}", seed) for k in range(50) for seed in (0, 1)}
    assert len(many) == 50 * 2


def test_interpolation_between_nodes_reproduces_a_linear_ramp():
    """There is a node at every fourth pixel."""
    nodes = np.arange(AXIAL_PIXELS // 4 + 1, dtype=np.float32) * 4
    pixels = np.arange(AXIAL_PIXELS, dtype=np.float32)
    full = interpolate_nodes(nodes[None, :] + 2 * nodes[:, None])
    np.testing.assert_allclose(full, pixels[None, :] + 2 * pixels[:, None], atol=1e-3)


def test_the_slab_holds_every_cube_and_no_more_than_it_needs(inputs):
    """A cube extends 20 mm above and below its nodule. A shorter series is kept whole."""
    nodule = nodule_of(inputs, ROTATED)
    z_mm = np.arange(-340, -100, 2.5)
    needed = needed_slices([nodule], z_mm)
    # The first and the last slice lie beyond the cube, by at most one spacing of 2.5 mm.
    assert needed[0] < nodule.center_z_mm - 20 <= needed[0] + 2.5
    assert needed[-1] - 2.5 <= nodule.center_z_mm + 20 < needed[-1]
    short_z_mm = z_mm[-42:-38]  # four slices through the nodule, which is at z = -200 mm
    np.testing.assert_array_equal(needed_slices([nodule], short_z_mm), short_z_mm)


def test_an_empty_shard_is_valid(inputs, tmp_path):
    empty = write_inputs(tmp_path, [])
    assert len(simulate(inputs | {"assignment": empty["assignment"]}, tmp_path)) == 0
    assert list((tmp_path / "shard00").glob("*/")) == []


def test_a_series_without_slices_is_refused_and_nothing_is_written(inputs, tmp_path):
    empty = write_inputs(tmp_path / "empty", [])
    with pytest.raises(InputError, match=r"have 1 rows and 0 slices"):
        simulate(inputs | {"slices": empty["slices"]}, tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == ["empty"]


def test_the_chest_is_the_same_for_the_same_series():
    chests = [make_chest(360.0, (-300.0, 0.0), seeded_rng(3, "uid", "chest")) for _ in range(2)]
    assert isinstance(chests[0], Chest)
    np.testing.assert_array_equal(chests[0].waves, chests[1].waves)
    assert chests[0].half_width_mm == chests[1].half_width_mm
