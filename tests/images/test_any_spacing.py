"""Whatever the steps between a series' slices, its masks stay in place and mean the same.

Each mask is a square on some stored slices, so its true place follows from their positions.
"""

import tempfile
from pathlib import Path

import numpy as np
import pydicom
import pytest
import SimpleITK as sitk
from dicom_factory import make_rtstruct, write_series
from hypothesis import example, given, settings
from hypothesis import strategies as st
from image_folders import make_seg

from quorum.agreement.folder import ComparedFolder
from quorum.cases.reading import open_scans, read_channels, read_masks
from quorum.cases.settings import FolderSettings
from quorum.cases.writing import MaskWriter, NewMask
from quorum.core.errors import InputError
from quorum.folders.description import describe_folder
from quorum.folders.door import state
from quorum.folders.purposes.comparison import ForComparison
from quorum.images.legend import HU, Channel, Legend, Structure
from quorum.images.local_files import read_index
from quorum.images.mask import Mask
from quorum.images.scans import ScanIndex
from quorum.images.whole_series import uneven_slices
from quorum.inference.description import ModelDescription
from quorum.inference.domain import TrainingDomain
from quorum.inference.listing import list_images
from quorum.inference.objects import PredictedObject, object_row
from quorum.inference.preparation import read_new_image
from quorum.metrics.masks import added_path_length_mm

UID = "1.2.826.0.1.3680043.8.498.7"
SHAPE = (24, 24)
NUM_SLICES = 24
SQUARE = np.s_[4:12, 6:14]
EVEN = [5.0] * (NUM_SLICES - 1)
ONE_SHORT_STEP = [5.0] * 4 + [2.5] + [5.0] * 18
THIN_AND_THICK = [3.0] * 11 + [5.0] * 12
FORMATS = st.sampled_from(["SEG", "RTSTRUCT"])


@st.composite
def steps_mm(draw):
    """Draw the steps of a series: up to four stretches, each with a spacing of its own."""
    usual_mm = st.sampled_from([1, 1.25, 2, 2.5, 3, 3.75, 4, 5])
    spacing_mm = usual_mm | st.integers(10, 75).map(lambda tenths: tenths / 10)
    steps = np.full(NUM_SLICES - 1, float(draw(spacing_mm)))
    for start in sorted(draw(st.sets(st.integers(1, NUM_SLICES - 2), min_size=1, max_size=3))):
        steps[start:] = draw(spacing_mm)
    return steps.tolist()


def write_ct(root, steps):
    """Write a CT whose values are ten times their z. Return its files, and their z [mm]."""
    z_mm = np.cumsum([0, *steps]).round(2)
    pixels = [np.full(SHAPE, round(10 * z), np.int16) for z in z_mm]
    uids = {"SeriesInstanceUID": UID, "StudyInstanceUID": "1.2.3", "FrameOfReferenceUID": "1.2.4"}
    paths = write_series(
        root / "images" / "P1", z_mm, pixels, RescaleIntercept=0, PixelSpacing=[1, 1], **uids
    )
    return paths, z_mm


def squares_on(slices):
    drawn = np.zeros((NUM_SLICES, *SHAPE), np.uint8)
    drawn[slices, *SQUARE] = 1
    return drawn


def write_case(root, steps, slices, file_format):
    """Write a CT with a square on some slices, and return the z [mm] of all slices."""
    paths, z_mm = write_ct(root, steps)
    drawn = squares_on(slices)
    if file_format == "SEG":
        make_seg(paths, drawn).save_as(root / "drawn.dcm")
    elif file_format == "RTSTRUCT":
        corners = [[-14.5, -26.5], [-6.5, -26.5], [-6.5, -18.5], [-14.5, -18.5]]
        first, *others = (make_rtstruct(UID, corners, z) for z in z_mm[slices])
        contours = first.ROIContourSequence[0].ContourSequence
        contours.extend(other.ROIContourSequence[0].ContourSequence[0] for other in others)
        first.save_as(root / "drawn.dcm", enforce_file_format=True)
    else:
        # ITK gives a series its mean step.
        image = sitk.GetImageFromArray(drawn)
        image.SetOrigin((-20, -30, 0))
        image.SetSpacing((1, 1, np.mean(steps)))
        (root / "masks").mkdir()
        sitk.WriteImage(image, root / "masks" / "P1.nii.gz")
    return z_mm


def read(root, **lines):
    """Return the description of a folder with one case, and that case's masks."""
    description = describe_folder(root, FolderSettings(**lines), threads=1)
    (case,) = description.cases
    return description, read_masks(case, root)


def only_mask(masks):
    ((mask,),) = (by_reader.values() for by_reader in masks.by_structure.values())
    return mask


def z_of(geometry):
    return np.array([geometry.index_to_lps((k, 0, 0))[2] for k in range(geometry.shape[0])])


def ends_mm(mask, geometry):
    """Return the z at which a mask starts and ends."""
    z_mm = z_of(geometry)[mask.box[0]]
    return np.array([z_mm[0], z_mm[-1]]) + np.array([-0.5, 0.5]) * geometry.spacing_mm[0]


def write_out(root, masks, mask, file_format):
    """Write a mask as DICOM. Return its area [pixels] by the z of its slices, read with pydicom."""
    organ = Structure("organ")
    writer = MaskWriter("out", Legend(structures=(organ,)), masks.geometry, file_format, masks.scan)
    writer.write_masks(root, [NewMask.of(organ, mask)], "copied")
    file = pydicom.dcmread(root / "out.dcm")
    if file_format == "SEG":
        planes = file.pixel_array.reshape(-1, *SHAPE)
        groups = file.PerFrameFunctionalGroupsSequence
        z_mm = [group.PlanePositionSequence[0].ImagePositionPatient[2] for group in groups]
        return {round(z, 2): int(plane.sum()) for z, plane in zip(z_mm, planes, strict=True)}
    contours = file.ROIContourSequence[0].ContourSequence
    outlines = [np.reshape(contour.ContourData, (-1, 3)) for contour in contours]
    return {round(points[0, 2], 2): np.ptp(points[:, :2], axis=0).prod() for points in outlines}


@settings(max_examples=20)
@given(steps_mm(), st.integers(1, 18), st.integers(1, 5), FORMATS, FORMATS)
@example(ONE_SHORT_STEP, 10, 4, "SEG", "RTSTRUCT")
@example(ONE_SHORT_STEP, 4, 1, "RTSTRUCT", "SEG")
@example([1.0] * 12 + [0.4] + [1.0] * 10, 13, 1, "SEG", "SEG")
def test_dense_contours_stay_in_place_from_dicom_to_dicom(steps, first, count, source, target):
    slices = np.arange(first, first + count)
    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder)
        z_mm = write_case(root, steps, slices, source)
        # A single slice could be a key slice.
        description, masks = read(root, empty_slices="background" if count == 1 else None)
        image = read_channels(description.cases[0], root)
        mask = only_mask(masks)
        written = write_out(root, masks, mask, target)

    assert written == dict.fromkeys(z_mm[slices], 64)
    # Slices that are nearly even count as even, so their positions may be off by 0.15 steps.
    tolerance_mm = 0.051 + (0.15 * max(steps) if masks.scan.geometry.axes[0].is_even else 0)
    grid_z_mm = z_of(image.geometry).clip(0, z_mm[-1])
    assert image.values[0, :, 0, 0] / 10 == pytest.approx(grid_z_mm, abs=tolerance_mm)
    borders_mm = (z_mm[:-1] + z_mm[1:]) / 2
    true_mm = borders_mm[[first - 1, first + count - 1]]
    assert ends_mm(mask, image.geometry) == pytest.approx(true_mm, abs=max(steps) / 3)
    assert not masks.is_sparse


@settings(max_examples=8)
@given(steps_mm(), st.integers(2, 4), st.sampled_from(["SEG", "RTSTRUCT", "NIfTI"]), FORMATS)
@example(EVEN, 3, "RTSTRUCT", "SEG")
@example(THIN_AND_THICK, 3, "RTSTRUCT", "SEG")
@example(THIN_AND_THICK, 2, "NIfTI", "RTSTRUCT")
def test_contours_on_every_few_slices_are_recognised(steps, every, source, target):
    slices = np.arange(6, 19, every)
    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder)
        z_mm = write_case(root, steps, slices, source)
        with pytest.raises(InputError, match="empty slices between labelled ones"):
            read(root)
        _, masks = read(root, empty_slices="not_drawn")
        written = write_out(root, masks, only_mask(masks), target)

    assert written == dict.fromkeys(z_mm[slices], 64)
    assert masks.is_sparse
    nearest = np.abs(z_mm[:, None] - z_of(masks.geometry)).argmin(axis=1)
    skipped = set(range(6 - every + 1, 18 + every)) - set(slices)
    assert set(np.flatnonzero(masks.ignored[nearest].all(axis=(1, 2)))) == skipped


@pytest.mark.parametrize("file_format", ["SEG", "NIfTI"])
@pytest.mark.parametrize("first", [1, 10])
def test_one_short_step_moves_no_mask(tmp_path, first, file_format):
    z_mm = write_case(tmp_path, ONE_SHORT_STEP, np.s_[first : first + 3], file_format)
    _, masks = read(tmp_path)
    true_mm = [z_mm[first] - 2.5, z_mm[first + 2] + 2.5]
    assert ends_mm(only_mask(masks), masks.geometry) == pytest.approx(true_mm)


@pytest.mark.parametrize("steps", [EVEN, ONE_SHORT_STEP, THIN_AND_THICK, [2.5] * 8 + [5.0] * 15])
def test_a_predicted_cone_is_written_with_its_true_cross_sections(tmp_path, steps):
    z_mm = write_case(tmp_path, steps, np.s_[2:5], "SEG")
    _, masks = read(tmp_path)

    def cone(at_mm):
        rows, columns = np.ogrid[: SHAPE[0], : SHAPE[1]]
        radii_px = (at_mm - z_mm[14]) / 2
        return np.hypot(rows - 11.3, columns - 11.6) < np.where(radii_px < 11, radii_px, 0)

    predicted = np.stack([cone(z) for z in z_of(masks.geometry)])
    written = write_out(tmp_path, masks, Mask.of(predicted), "SEG")
    true_px = {z: cone(z).sum() for z in z_mm[15:19]}
    assert sum(written.values()) == pytest.approx(sum(true_px.values()), rel=0.02)
    assert written == pytest.approx(true_px, abs=5)


def test_a_missing_slice_among_rounded_positions_moves_no_other(tmp_path):
    _, z_mm = write_ct(tmp_path, [0.625] * 60 + [1.25] + [0.625] * 60)
    files = read_index(tmp_path).files
    slices = uneven_slices(ScanIndex(files=files, root=tmp_path).scan(UID))
    assert slices.axis.centers_mm[slices.at_stored] == pytest.approx(z_mm, abs=0.02)


def test_a_plane_per_file_is_recognised_if_the_even_slices_are_as_many(tmp_path):
    steps = [0.4] + [0.9] * 22
    z_mm = write_case(tmp_path, steps, np.s_[10:14], "NIfTI")
    _, masks = read(tmp_path)
    assert masks.geometry.shape[0] == NUM_SLICES
    assert write_out(tmp_path, masks, only_mask(masks), "SEG") == dict.fromkeys(z_mm[10:14], 64)


@pytest.mark.parametrize("steps", [EVEN, ONE_SHORT_STEP, THIN_AND_THICK])
def test_boxes_count_the_stored_slices_in_and_out(tmp_path, steps):
    _, z_mm = write_ct(tmp_path, steps)
    table = "image,class,xmin,ymin,zmin,xmax,ymax,zmax\nimages/P1,cyst,6,4,14,14,12,17\n"
    (tmp_path / "boxes.csv").write_text(table)
    description, masks = read(tmp_path)
    box = only_mask(masks)
    assert ends_mm(box, masks.geometry) == pytest.approx([z_mm[14] - 2.5, z_mm[16] + 2.5])

    (scan,) = open_scans(description.cases[0], tmp_path)
    image = read_channels(description.cases[0], tmp_path)
    found = PredictedObject(box, "cyst", 1, 1.0, False)
    measure = {"units": ["HU"], "has_spacing": True, "slices": uneven_slices(scan)}
    row = object_row(found, "P1", image.values, image.geometry, **measure)
    assert row["box_vox"] == [6, 4, 14, 14, 12, 17]
    assert row["center_vox"] == [9.5, 7.5, 15]


@pytest.mark.parametrize("steps", [EVEN, ONE_SHORT_STEP, THIN_AND_THICK])
def test_the_added_path_length_counts_each_stored_slice_once(tmp_path, steps):
    paths, _ = write_ct(tmp_path, steps)
    for uid, name, stop in [("1.2.5", "ann", 14), ("1.2.6", "bob", 17)]:
        seg = make_seg(paths, squares_on(np.s_[10:stop]), uid, ContentCreatorName=name)
        seg.save_as(tmp_path / f"{name}.dcm")
    folder = ComparedFolder.of(state(tmp_path, ForComparison()), "kept")
    (case,) = folder.cases
    structure = folder.structure_masks(case, read_masks(case, tmp_path), "lesion")
    ann, bob = structure.readers.values()
    # Three more slices, each with the 28 pixels around a square of 8 by 8.
    assert added_path_length_mm(structure.pair(ann, bob), tolerance_mm=1) == 3 * 28


@pytest.mark.parametrize("steps", [EVEN, ONE_SHORT_STEP])
def test_a_model_warns_of_thick_slices_although_they_were_divided(tmp_path, steps):
    write_ct(tmp_path, steps)
    extents = dict.fromkeys(("min_extent_mm", "max_extent_mm"), (120, 24, 24))
    model = ModelDescription(
        name="unet",
        num_runs=1,
        legend=Legend((Channel("CT", HU),)),
        num_channels=1,
        image_unit=HU,
        spacing_zyx_mm=(1, 1, 1),
        crop_vox=(16, 16, 16),
        clinical={},
        domain=TrainingDomain(**extents, max_tilt_deg=0, channels=()),
    )
    (case,) = list_images(tmp_path, model)
    (warning,) = read_new_image(case, tmp_path, model).warnings
    assert "5.0 times as coarse" in warning
