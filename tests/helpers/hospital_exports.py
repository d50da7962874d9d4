"""One small chest in all the ways that hospitals and converters export it, with known results.

The chest is a function of the place in the patient, so it can be sliced in any direction.
"""

import gzip
import shutil
import zipfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias
from unittest import mock

import imagecodecs
import nibabel
import numpy as np
import pydicom
from dicom_factory import ct_dataset, edit, recode, write_enhanced, write_volume
from pydicom import uid
from pydicom.encaps import encapsulate, generate_frames
from pydicom.fileset import FileSet

from quorum.core.arrays import Array, FloatArray

NODULE_LPS_MM = np.array([70.0, 20.0, 20.0])
NODULE_RADIUS_MM = 14.0
LUNG_HU = -850
TISSUE_HU = 40

# Unit vectors in LPS.
LEFT, BACK, HEAD = np.eye(3)
PIXEL_MM = 5.0
SLICE_PIXELS = 64
SLICE_HEIGHTS_MM = np.arange(-100.0, 101.0, 5.0)
"""Of the usual series."""
STUDY_UID = "1.2.3"

_EDGE_MM = 5.0
_INTERCEPT_HU = -1024
_FIRST_PIXEL_MM = -PIXEL_MM * (SLICE_PIXELS - 1) / 2
_LPS_TO_RAS = np.diag([-1.0, -1.0, 1.0, 1.0])

Builder: TypeAlias = Callable[[Path], Path | None]
"""Fills a folder. It returns the file to open, unless that is the folder."""


@dataclass(frozen=True)
class Export:
    """A kind of input and its right answer.

    Attributes:
        build: Writes it.
        says: Phrases in what is said about the scan; without any, nothing may be said.
        refusal: A phrase of the error, if it must be refused.
        is_geometry_true: Whether the nodule must be at its place, with its volume.
    """

    build: Builder
    says: Sequence[str] = ()
    refusal: str | None = None
    is_geometry_true: bool = True

    def write(self, folder: Path) -> Path:
        """Write it into a new folder, and return what to open."""
        folder.mkdir()
        return self.build(folder) or folder


EXPORTS: dict[str, Export] = {}


def read(*says: str, is_geometry_true: bool = True) -> Callable[[Builder], None]:
    """Return a decorator that adds a builder to `EXPORTS`, as an input that must be readable.

    `says` are phrases that the remarks on the scan must contain. With `is_geometry_true`, the
    nodule must also have its true place and volume.
    """

    def register(build: Builder) -> None:
        EXPORTS[build.__name__] = Export(build, says, is_geometry_true=is_geometry_true)

    return register


def refused(phrase: str) -> Callable[[Builder], None]:
    """Return a decorator that adds a builder to `EXPORTS`, to be refused with this phrase."""

    def register(build: Builder) -> None:
        EXPORTS[build.__name__] = Export(build, refusal=phrase)

    return register


# The chest


def chest_hu(points_lps_mm: FloatArray) -> Array:
    """Return the HU (..) at points (.., 3) of a body with lungs, a spine, and a nodule."""
    x, y, z = np.moveaxis(points_lps_mm, -1, 0)
    hu = np.full(x.shape, -1000.0)
    body = np.hypot(x / 145, y / 105) < 1
    spine = np.hypot(x, y - 45) < 18
    # Two ellipsoids, 70 mm to either side of the middle.
    lungs = ((np.abs(x) - 70) / 50) ** 2 + (y / 75) ** 2 + (z / 90) ** 2 < 1
    hu[body] = TISSUE_HU
    hu[spine] = 700
    hu[lungs] = LUNG_HU
    depth_mm = NODULE_RADIUS_MM - np.linalg.norm(points_lps_mm - NODULE_LPS_MM, axis=-1)
    # The nodule has a soft edge, as if by partial volume.
    hu += (TISSUE_HU - LUNG_HU) * np.clip(0.5 + depth_mm / _EDGE_MM, 0, 1)
    return np.rint(hu).astype(np.int16)


def slice_hu(corner_lps_mm: FloatArray, right: FloatArray, down: FloatArray) -> Array:
    """Return the chest's slice (y, x) that starts at a point and runs in two directions."""
    rows_mm, columns_mm = PIXEL_MM * np.indices((SLICE_PIXELS, SLICE_PIXELS))[..., None]
    return chest_hu(corner_lps_mm + rows_mm * down + columns_mm * right)


def write_slices(
    folder: Path,
    number: int = 1,
    *,
    heights_mm: Sequence[float] | FloatArray = SLICE_HEIGHTS_MM,
    right: FloatArray = LEFT,
    down: FloatArray = BACK,
    across: FloatArray = HEAD,
    first_index: int = 0,
    change: Callable[[Array], Array] = np.asarray,
    **tags: object,
) -> list[Path]:
    """Write a CT series of the chest, and return its files.

    Args:
        folder: Where to write it.
        number: The series' number, from which its UIDs follow.
        heights_mm: Where the slices' centres are, along `across`.
        right: The direction of a row.
        down: The direction of a column.
        across: The direction in which the table moves.
        first_index: The first slice's InstanceNumber is one more.
        change: Applied to each slice's HU (y, x).
        **tags: Attributes that replace the usual ones; None removes one.
    """
    folder.mkdir(parents=True, exist_ok=True)
    paths = []
    for index, height_mm in enumerate(heights_mm, start=first_index):
        corner_lps_mm = height_mm * across + _FIRST_PIXEL_MM * (right + down)
        usual = {
            "StudyInstanceUID": STUDY_UID,
            "SeriesInstanceUID": f"{STUDY_UID}.{number}",
            "FrameOfReferenceUID": "1.2.4",
            "StudyID": "1",
            "StudyDate": "20200101",
            "StudyTime": "120000",
            "SeriesNumber": number,
            "ImageType": ["ORIGINAL", "PRIMARY", "AXIAL"],
            "ImagePositionPatient": corner_lps_mm.round(4).tolist(),
            "ImageOrientationPatient": np.round([*right, *down], 6).tolist(),
            "PixelSpacing": [PIXEL_MM, PIXEL_MM],
            "RescaleIntercept": _INTERCEPT_HU,
        }
        attributes = usual | tags
        hu = change(slice_hu(corner_lps_mm, right, down))
        stored = hu - (attributes["RescaleIntercept"] or 0)
        dataset = ct_dataset(index, 0.0, stored.astype(np.int16), **usual)
        for keyword, value in tags.items():
            if value is None:
                dataset.pop(keyword)
            else:
                setattr(dataset, keyword, value)
        paths.append(folder / f"{number}-{index:03d}")
        dataset.save_as(paths[-1])
    return paths


def chest_volume() -> Array:
    """Return the usual series as an array (z, y, x) in HU."""
    corners = [[_FIRST_PIXEL_MM, _FIRST_PIXEL_MM, z_mm] for z_mm in SLICE_HEIGHTS_MM]
    return np.stack([slice_hu(np.array(corner), LEFT, BACK) for corner in corners])


def true_affine() -> FloatArray:
    """Return the NIfTI affine (4, 4) of `chest_volume`."""
    lps = np.diag([PIXEL_MM, PIXEL_MM, PIXEL_MM, 1])
    lps[:3, 3] = [_FIRST_PIXEL_MM, _FIRST_PIXEL_MM, SLICE_HEIGHTS_MM[0]]
    return _LPS_TO_RAS @ lps


def nifti(values: Array | None = None, affine: FloatArray | None = None) -> nibabel.Nifti1Image:
    """Return an image of values (.., z, y, x); by default the chest, with its true affine."""
    values = chest_volume() if values is None else values
    return nibabel.Nifti1Image(values.T, true_affine() if affine is None else affine)


def save(image: nibabel.Nifti1Image, folder: Path, name: str = "scan.nii.gz") -> Path:
    """Write an image, and return its file."""
    nibabel.save(image, folder / name)
    return folder / name


def write_multi_frame(path: Path) -> Path:
    """Write the usual series as one enhanced file, with another intercept in each frame."""
    dataset = pydicom.dcmread(write_enhanced(path, SLICE_HEIGHTS_MM))
    frames = []
    for groups, hu in zip(dataset.PerFrameFunctionalGroupsSequence, chest_volume(), strict=True):
        groups.PlanePositionSequence[0].ImagePositionPatient[:2] = [_FIRST_PIXEL_MM] * 2
        frames.append(hu - int(groups.PixelValueTransformationSequence[0].RescaleIntercept))
    dataset.SharedFunctionalGroupsSequence[0].PixelMeasuresSequence[0].PixelSpacing = [PIXEL_MM] * 2
    dataset.StudyInstanceUID = STUDY_UID
    dataset.FrameOfReferenceUID = "1.2.4"
    dataset.Rows = dataset.Columns = SLICE_PIXELS
    dataset.PixelData = np.stack(frames).tobytes()
    dataset.save_as(path)
    return path


def _rotated(degrees: float, start: FloatArray, towards: FloatArray) -> FloatArray:
    """Return the unit vector `start` (3,), rotated towards a perpendicular one."""
    return np.cos(np.radians(degrees)) * start + np.sin(np.radians(degrees)) * towards


def _without_lungs(hu: Array) -> Array:
    """Return HU in which the lungs are filled with soft tissue."""
    return np.where((hu > -1000) & (hu < TISSUE_HU), TISSUE_HU, hu)


def _pack(folder: Path, archive_format: str) -> Path:
    """Replace a folder by an archive of it, and return that."""
    archive = shutil.make_archive(str(folder), archive_format, folder)
    shutil.rmtree(folder)
    return Path(archive)


def _write_recoded(folder: Path, transfer_syntax: str, **tags: object) -> None:
    """Write the usual series, with these DICOM attributes, in another transfer syntax."""
    for path in write_slices(folder, **tags):
        recode(path, transfer_syntax)


_THIN = {"heights_mm": np.arange(-100.0, 101.0, 2.5), "SliceThickness": 2.5}
_CORONAL = {"down": -HEAD, "across": BACK}
_SCOUT = {"heights_mm": [0], "ImageType": ["ORIGINAL", "PRIMARY", "LOCALIZER"], **_CORONAL}
_SCREENSHOT = {"heights_mm": [0], "ImagePositionPatient": None, "ImageOrientationPatient": None}
_SIGNED_13_BITS = {"RescaleIntercept": 0, "BitsStored": 13, "HighBit": 12}


# Files that are no images, and archives


@read()
def plain_series(folder):
    write_slices(folder)


@read('"Lung" (81 slices of 2.5 mm) was read', '"Soft" (41 slices of 5 mm): its slices are thicker')
def patient_cd(folder):
    loose = folder / "loose"
    write_slices(loose, 1, SeriesDescription="Scout", **_SCOUT)
    write_slices(loose, 2, SeriesDescription="Soft")
    write_slices(loose, 3, SeriesDescription="Lung", **_THIN)
    write_slices(loose, 4, SeriesDescription="Coronal", **_CORONAL)
    write_slices(loose, 5, SeriesDescription="Dose", **_SCREENSHOT)
    disc = FileSet()
    for path in sorted(loose.iterdir()):
        disc.add(path)
    disc.write(folder)
    shutil.rmtree(loose)
    (folder / "VIEWER.EXE").write_bytes(b"MZ" + bytes(1000))  # a Windows program
    (folder / "empty").touch()


@read()
def series_with_a_dose_report(folder):
    write_slices(folder)
    write_slices(folder, 2, heights_mm=[0], Modality="SR", PixelData=None, Rows=None)


@read()
def zip_from_macos(folder):
    with zipfile.ZipFile(folder / "CT Thorax.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        for path in write_slices(folder / "CT"):
            archive.write(path, f"CT/{path.name}")
            # macOS adds such an AppleDouble file, with this signature, for each file.
            archive.writestr(f"__MACOSX/CT/._{path.name}", b"\0\5\26\7" + bytes(200))
    return folder / "CT Thorax.zip"


@read()
def zip_in_a_zip(folder):
    write_slices(folder / "download" / "export")
    _pack(folder / "download" / "export", "zip")
    return _pack(folder / "download", "zip")


@read()
def zip64(folder):
    write_slices(folder / "export")
    # Beyond this limit, zipfile writes the long numbers that large archives have.
    with mock.patch("zipfile.ZIP64_LIMIT", 100):
        return _pack(folder / "export", "zip")


@read()
def tar_with_long_names(folder):
    write_slices(folder / "export" / ("1.2.840." * 20))
    return _pack(folder / "export", "gztar")


@read()
def gzipped_slices(folder):
    for path in write_slices(folder):
        path.with_suffix(".gz").write_bytes(gzip.compress(path.read_bytes()))
        path.unlink()


@read()
def volume_in_a_zip_with_its_mask(folder):
    (folder / "case").mkdir()
    save(nifti(), folder / "case")
    save(nifti((chest_volume() > 0).astype(np.uint8)), folder / "case", "mask.nii.gz")
    return _pack(folder / "case", "zip")


@read("only 40 of its 41 slices found", "Unreadable files were skipped: 1")
def truncated_slice(folder):
    path = write_slices(folder)[5]  # any slice but the first or the last
    path.write_bytes(path.read_bytes()[:-100])


# Several series


@read('"Thin MIP" (81 slices of 2.5 mm): it is a projection')
def projection_named_in_its_description(folder):
    write_slices(folder, 1)
    write_slices(folder, 2, SeriesDescription="Thin MIP", **_THIN)


@refused("it is a projection")
def only_a_projection(folder):
    write_slices(folder, ImageType=["DERIVED", "SECONDARY", "REFORMATTED", "MIP"])


@refused("its thick slabs overlap")
def only_an_unnamed_projection(folder):
    write_slices(folder, ImageType=["DERIVED", "SECONDARY"], SliceThickness=10)


@refused("it is a localizer")
def only_a_scout(folder):
    write_slices(folder, **_SCOUT)


@read("it shows less of the lungs")
def thinner_series_of_the_abdomen(folder):
    write_slices(folder, 1, change=_without_lungs, **_THIN)
    write_slices(folder, 2)


@read("it was taken in expiration")
def inspiration_and_expiration(folder):
    write_slices(folder, 1, SeriesDescription="HRCT EXP")
    write_slices(folder, 2, SeriesDescription="HRCT INSP")


@read("it isn't CT, but PT")
def pet_ct(folder):
    write_slices(folder, 1, Modality="PT", **_THIN)
    write_slices(folder, 2)


@read("1.2.3.2 (41 slices of 5 mm) was read", "it is of another study")
def two_studies(folder):
    write_slices(folder, 1, StudyInstanceUID="1.2.9", StudyDate="20190101", **_THIN)
    write_slices(folder, 2)


@refused("2 visits whose order is unknown")
def two_studies_of_one_date(folder):
    write_slices(folder, 1, StudyInstanceUID="1.2.9", StudyTime="080000")
    write_slices(folder, 2)


@refused("2 visits whose order is unknown")
def a_second_study_without_a_date(folder):
    write_slices(folder, 1, StudyInstanceUID="1.2.9", StudyDate="")
    write_slices(folder, 2)


@refused("contains scans of 2 patients")
def two_patients(folder):
    write_slices(folder, 1)
    write_slices(folder, 2, PatientID="P2")


@read("1 images skipped (it is a localizer)", "like a screenshot")
def scout_and_screenshot_inside_the_series(folder):
    write_slices(folder, **_SCOUT)
    write_slices(folder, first_index=1, **_SCREENSHOT)
    write_slices(folder, first_index=2)


@read("41 duplicate slices dropped")
def every_file_twice(folder):
    write_slices(folder / "first")
    write_slices(folder / "second")


@read("40 slices dropped")
def two_passes_in_one_series(folder):
    """A second pass of 40 slices lies between the first one's 41, and is the one to drop."""
    write_slices(folder, AcquisitionNumber=1)
    between_mm = SLICE_HEIGHTS_MM[1:] - 2
    write_slices(
        folder, heights_mm=between_mm, first_index=41, change=_without_lungs, AcquisitionNumber=2
    )


@read()
def one_uid_for_all_slices(folder):
    write_slices(folder, SOPInstanceUID="1.2.3.1.1", InstanceNumber=None, SliceThickness=None)


# One UID for several patients or visits


@refused("contains scans of 2 patients")
def one_uid_for_two_patients(folder):
    write_slices(folder / "a", change=_without_lungs)
    write_slices(folder / "b", PatientID="P2")


@refused("contains scans of 2 patients")
def one_uid_and_one_id_for_two_names(folder):
    write_slices(folder / "a", PatientName="Anon^One", change=_without_lungs)
    write_slices(folder / "b", PatientName="Anon^Two")


@read("1.2.3.1+2 (41 slices of 5 mm) was read", "it is of another study")
def one_uid_for_two_visits(folder):
    write_slices(folder / "a", StudyDate="20190101", change=np.fliplr)
    write_slices(folder / "b")


@refused("2 visits whose order is unknown")
def one_uid_and_one_date_for_two_visits(folder):
    write_slices(folder / "a", FrameOfReferenceUID="1.2.5", change=np.fliplr)
    write_slices(folder / "b")


@read()
def new_study_uid_in_each_file(folder):
    for number, path in enumerate(write_slices(folder)):
        edit(path, StudyInstanceUID=f"1.2.9.{number}", FrameOfReferenceUID=f"1.2.8.{number}")


@read("may belong to other patients: scan.nii.gz", "Unreadable files were skipped: 1")
def series_next_to_a_volume_and_a_7z(folder):
    write_slices(folder)
    save(nifti(), folder)
    (folder / "other.7z").write_bytes(b"7z")


# Several acquisitions


def _breathe(path: Path, shift_mm: float) -> None:
    """Let a slice show the chest after it has moved towards the head and the back."""
    corner_lps_mm = np.array(pydicom.dcmread(path).ImagePositionPatient) - shift_mm * (HEAD + BACK)
    edit(path, PixelData=(slice_hu(corner_lps_mm, LEFT, BACK) - _INTERCEPT_HU).tobytes())


def _write_cine(folder: Path, keyword: str | None = None, values: Sequence[object] = ()) -> None:
    """Write two phases in one series, numbered by position. Each comes first in turn."""
    for phase in (0, 1):
        tags = {keyword: values[phase]} if keyword else {}
        for index, path in enumerate(write_slices(folder, first_index=41 * phase, **tags)):
            _breathe(path, 10 * phase)
            number = 2 * index + (index + phase) % 2 + 1
            edit(path, InstanceNumber=number, AcquisitionNumber=index // 4)


@read('"4D Gated 0.0%" (41 slices of 5 mm) was read', "an average over time", "another phase")
def average_and_phases_as_series(folder):
    write_slices(folder, 1, SeriesDescription="4D Average", **_THIN)
    write_slices(folder, 2, SeriesDescription="4D Gated 50.0%")
    write_slices(folder, 3, SeriesDescription="4D Gated 0.0%")


@read("it is an average over time")
def only_an_average(folder):
    write_slices(folder, SeriesDescription="Ave-IP(10)")


@read("41 slices dropped that are of another acquisition")
def phases_by_temporal_position(folder):
    _write_cine(folder, "TemporalPositionIdentifier", [1, 2])


@read("41 slices dropped that are of another acquisition")
def phases_by_percentage(folder):
    _write_cine(folder, "NominalPercentageOfRespiratoryPhase", [0, 50])


@refused("it mixes several acquisitions")
def phases_that_nothing_tells_apart(folder):
    _write_cine(folder)


@read("41 slices dropped that are of another acquisition")
def second_scan_between_the_first_with_later_numbers(folder):
    write_slices(folder)
    write_slices(folder, heights_mm=SLICE_HEIGHTS_MM + 2, first_index=41, change=np.fliplr)


@read("41 slices dropped that are of another acquisition")
def second_scan_with_equal_headers_in_another_folder(folder):
    write_slices(folder / "a")
    write_slices(folder / "b", heights_mm=SLICE_HEIGHTS_MM[::-1] + 10, change=np.flipud)


@read()
def one_scan_in_two_folders_and_many_acquisition_numbers(folder):
    (folder / "odd").mkdir()
    for index, path in enumerate(write_slices(folder)):
        edit(path, AcquisitionNumber=index // 4)
        if index % 2:
            path.rename(folder / "odd" / path.name)


@read("11 slices dropped")
def two_overlapping_parts(folder):
    write_slices(folder, heights_mm=SLICE_HEIGHTS_MM[:26], AcquisitionNumber=1)
    write_slices(folder, heights_mm=SLICE_HEIGHTS_MM[15:], first_index=26, AcquisitionNumber=2)


@read("41 duplicate slices dropped")
def compressed_copy(folder):
    write_slices(folder / "plain")
    _write_recoded(folder / "compressed", uid.RLELossless)


# Orientation and spacing


@read()
def prone_and_feet_first(folder):
    write_slices(folder, down=-BACK, across=-HEAD)


@read()
def decubitus(folder):
    write_slices(folder, right=BACK, down=-LEFT)


@read()
def rotated_by_45_degrees(folder):
    write_slices(folder, right=_rotated(45, LEFT, BACK), down=_rotated(45, BACK, -LEFT))


@read("aren't axial")
def coronal_series(folder):
    write_slices(folder, **_CORONAL)


@read("aren't axial")
def sagittal_series(folder):
    write_slices(folder, heights_mm=np.arange(-150, 151, 5), right=BACK, down=-HEAD, across=LEFT)


@read("shifted upright")
def gantry_tilt(folder):
    write_slices(folder, down=_rotated(15, BACK, HEAD))


@read("2.5 to 5 mm apart, and were interpolated")
def two_spacings(folder):
    write_slices(folder, heights_mm=[*range(-100, 20, 5), *np.arange(20, 101, 2.5)])


@read("25 mm are missing")
def gap(folder):
    """Slices are 5 mm apart, but there is none between -60 and -30 mm."""
    write_slices(folder, heights_mm=[*range(-100, -59, 5), *range(-30, 101, 5)])


@read("slices of 1 mm are 5 mm apart")
def thin_slices_far_apart(folder):
    write_slices(folder, SliceThickness=1)


@read()
def enhanced_multi_frame(folder):
    return write_multi_frame(folder / "IM1")


@read()
def sagittal_nifti(folder):
    orientations = map(nibabel.orientations.axcodes2ornt, ("LPS", "AIR"))
    return save(nifti().as_reoriented(nibabel.orientations.ornt_transform(*orientations)), folder)


@read("shifted upright")
def sheared_nifti(folder):
    """Each slice lies 1 mm further to the front than the one below, as the affine says."""
    affine = true_affine()
    affine[1, 2] = 1.0  # mm along RAS's y, which points to the front, per slice
    indices_xyz = np.moveaxis(np.indices(chest_volume().shape)[::-1], 0, -1)
    points_lps_mm = nibabel.affines.apply_affine(_LPS_TO_RAS @ affine, indices_xyz)
    return save(nifti(chest_hu(points_lps_mm), affine), folder)


@read()
def nifti_in_metres(folder):
    image = nifti(affine=np.diag([0.001, 0.001, 0.001, 1]) @ true_affine())
    image.header.set_xyzt_units("meter")
    return save(image, folder)


@read()
def nifti_2_in_big_endian(folder):
    header = nibabel.Nifti2Header(endianness=">")
    return save(nibabel.Nifti2Image(chest_volume().T, true_affine(), header), folder, "SCAN.NII")


@read()
def nifti_with_a_fourth_axis_of_one(folder):
    return save(nifti(chest_volume()[None]), folder)


@read("the file holds 2 volumes")
def nifti_with_two_phases(folder):
    return save(nifti(np.stack([chest_volume(), _without_lungs(chest_volume())])), folder)


@read("qform and sform disagree, and the qform was used")
def true_qform_and_placeholder_sform(folder):
    image = nifti(affine=np.eye(4))
    image.header.set_qform(true_affine(), code=1)
    return save(nibabel.Nifti1Image(image.dataobj, None, image.header), folder)


def _write_with_itk(path: Path) -> Path:
    """Write the chest with its rows and columns exchanged."""
    origin_lps_mm = (_FIRST_PIXEL_MM, _FIRST_PIXEL_MM, SLICE_HEIGHTS_MM[0])
    direction = np.column_stack([BACK, LEFT, HEAD])
    swapped = chest_volume().swapaxes(1, 2)
    spacing_mm = (PIXEL_MM,) * 3
    return write_volume(
        path, swapped, spacing_xyz=spacing_mm, origin=origin_lps_mm, direction=direction
    )


@read()
def nrrd(folder):
    return _write_with_itk(folder / "scan.nrrd")


@read()
def meta_image_in_two_files(folder):
    _write_with_itk(folder / "scan.mhd")


# Geometry that can't be true


@refused("Size and side are unknown")
def identity_affine(folder):
    """With a placeholder affine, the body seems 174 mm wide and the scan 41 mm long."""
    fine = chest_volume().repeat(3, axis=1).repeat(3, axis=2)
    return save(nifti(fine, np.eye(4)), folder)


@read("The side is unknown: the file has a voxel size", is_geometry_true=False)
def affine_of_only_the_spacing(folder):
    return save(nifti(affine=np.diag([PIXEL_MM, PIXEL_MM, PIXEL_MM, 1])), folder)


@read("The side is unknown: the file has a voxel size", is_geometry_true=False)
def neither_qform_nor_sform(folder):
    image = nibabel.Nifti1Image(chest_volume().T, None)
    image.header.set_zooms([PIXEL_MM] * 3)
    return save(image, folder)


@read("qform and sform disagree")
def mirrored_qform(folder):
    image = nifti()
    image.set_qform(np.diag([-1, 1, 1, 1]) @ true_affine(), code=1, update_affine=False)
    return save(image, folder)


@read("qform and sform disagree")
def mirrored_qform_with_the_higher_code(folder):
    image = nifti()
    image.set_qform(np.diag([-1, 1, 1, 1]) @ true_affine(), code=3, update_affine=False)
    return save(image, folder)


@read("the spine seems to be in front", is_geometry_true=False)
def lps_taken_for_ras(folder):
    return save(nifti(affine=_LPS_TO_RAS @ true_affine()), folder)


@read("the lungs have an implausible shape", is_geometry_true=False)
def slice_spacing_lost(folder):
    """The affine says that slices are 2 mm apart, though they are 5 mm apart."""
    affine = true_affine()
    affine[2, 2] = 2
    return save(nifti(affine=affine), folder)


@refused("its geometry is impossible: voxels of 0.005 x 0.005 x 0.005 mm")
def metres_called_millimetres(folder):
    return save(nifti(affine=np.diag([0.001, 0.001, 0.001, 1]) @ true_affine()), folder)


@refused("have the same position")
def positions_erased(folder):
    write_slices(folder, ImagePositionPatient=[0, 0, 0])


@refused("no PixelSpacing")
def pixel_spacing_erased(folder):
    write_slices(folder, PixelSpacing=None)


# Values


@refused("its values aren't HU")
def windowed_to_bytes(folder):
    grey = np.interp(chest_volume(), [-1350, 150], [0, 255])
    return save(nifti(grey.astype(np.uint8)), folder)


@refused("its values aren't HU: they range from 0 to 1,")
def normalized(folder):
    return save(nifti(np.interp(chest_volume(), [-1000, 400], [0, 1])), folder)


@refused("without air near -1000")
def intercept_lost(folder):
    write_slices(folder, change=lambda hu: hu - _INTERCEPT_HU, RescaleIntercept=None)


@refused("without soft tissue near 0")
def stored_values_whose_padding_looks_like_air(folder):
    stored = chest_volume() - _INTERCEPT_HU
    stored[:, :4] = -1024
    return save(nifti(stored), folder)


@refused("without soft tissue near 0")
def intercept_applied_twice(folder):
    write_slices(folder, change=lambda hu: hu + _INTERCEPT_HU)


@refused("a map that was computed from them")
def iodine_map(folder):
    write_slices(folder, RescaleType="MGML")


@read("no RescaleIntercept")
def hu_without_a_rescale(folder):
    write_slices(folder, RescaleIntercept=None, RescaleSlope=None)


@read()
def rescale_of_each_slice(folder):
    """The slope is 0.5 and each slice has its own intercept; the stored values undo both."""
    for index, path in enumerate(write_slices(folder)):
        doubled = 2 * (pydicom.dcmread(path).pixel_array + index)
        rescale = {"RescaleSlope": 0.5, "RescaleIntercept": _INTERCEPT_HU - index}
        edit(path, PixelData=doubled.tobytes(), **rescale)


@read()
def floats_with_nan_outside(folder):
    hu = chest_volume().astype(np.float32)
    hu[:, :3] = np.nan
    return save(nifti(hu), folder)


# Encodings


@read()
def signed_jpeg_ls(folder):
    """Negative values are stored in 13 bits, so a reader must extend their sign."""
    for path in write_slices(folder, **_SIGNED_13_BITS):
        dataset = pydicom.dcmread(path)
        lowest_13_bits = dataset.pixel_array.view(np.uint16) & 0x1FFF
        dataset.PixelData = encapsulate([bytes(imagecodecs.jpegls_encode(lowest_13_bits))])
        dataset["PixelData"].VR = "OB"
        dataset.file_meta.TransferSyntaxUID = uid.JPEGLSLossless
        dataset.save_as(path)


@read()
def signed_jpeg_2000(folder):
    _write_recoded(folder, uid.JPEG2000Lossless, **_SIGNED_13_BITS)


@read()
def signed_lossless_jpeg(folder):
    _write_recoded(folder, uid.JPEGLosslessSV1, RescaleIntercept=0)


def _truncate_frame(path: Path) -> None:
    """Compress a slice as lossless JPEG without its last samples, but with its end marker."""
    recode(path, uid.JPEGLosslessSV1)
    (frame,) = generate_frames(pydicom.dcmread(path).PixelData, number_of_frames=1)
    edit(path, PixelData=encapsulate([frame[:-40] + b"\xff\xd9"]))


@refused("truncated")
def truncated_lossless_jpeg(folder):
    _truncate_frame(write_slices(folder)[20])


@read("one of its slices is damaged")
def second_series_with_a_damaged_slice(folder):
    write_slices(folder, 2)
    # The choice between series looks at twelve slices of each, the second among them.
    _truncate_frame(write_slices(folder, 1)[1])


@read()
def run_length_encoding(folder):
    _write_recoded(folder, uid.RLELossless)


@read()
def compressed_multi_frame(folder):
    recode(write_multi_frame(folder / "IM1"), uid.JPEG2000Lossless)


@read()
def big_endian(folder):
    _write_recoded(folder, uid.ExplicitVRBigEndian)


@read()
def deflated(folder):
    _write_recoded(folder, uid.DeflatedExplicitVRLittleEndian)


@read()
def without_preamble(folder):
    for path in write_slices(folder):
        bare = pydicom.Dataset(pydicom.dcmread(path))
        bare.save_as(path, implicit_vr=True, little_endian=True)


@read()
def japanese_name_and_padding_in_implicit_vr(folder):
    tags = {"SpecificCharacterSet": ["", "ISO 2022 IR 87"], "PatientName": "Yamada^Tarou=山田^太郎"}
    for path in write_slices(folder, **tags):
        recode(path, uid.ImplicitVRLittleEndian)
        dataset = pydicom.dcmread(path)
        stored = dataset.pixel_array
        stored[0] = -50
        dataset.PixelData = stored.tobytes()
        dataset.add_new("PixelPaddingValue", "SS", -50)
        dataset.save_as(path)


@read()
def implicit_vr_called_explicit(folder):
    for path in write_slices(folder):
        dataset = pydicom.dcmread(path)
        dataset.file_meta.FileMetaInformationGroupLength = 0
        pydicom.dcmwrite(path, dataset, implicit_vr=True, little_endian=True, force_encoding=True)


@refused("no PixelSpacing")
def decimal_commas(folder):
    for path in write_slices(folder):
        path.write_bytes(path.read_bytes().replace(b"5.0\\5.0", b"5,0\\5,0"))


@read("only 40 of its 41 slices found", "Unreadable files were skipped: 1")
def frames_in_fragments_and_one_truncated(folder):
    paths = write_slices(folder)
    for index, path in enumerate(paths):
        recode(path, uid.JPEGLSLossless)
        frames = list(generate_frames(pydicom.dcmread(path).PixelData, number_of_frames=1))
        edit(path, PixelData=encapsulate(frames, fragments_per_frame=3, has_bot=index % 2 == 0))
    paths[5].write_bytes(paths[5].read_bytes()[:-20])


@read()
def nrrd_in_two_files(folder):
    _write_with_itk(folder / "ct.nhdr")


@read("only 41 of its 81")
def instance_numbers_in_steps_of_two(folder):
    for index, path in enumerate(write_slices(folder)):
        edit(path, InstanceNumber=2 * index + 1)


@read()
def no_instance_numbers(folder):
    write_slices(folder, InstanceNumber=None)


@refused("it is a single slice")
def new_series_uid_in_each_file(folder):
    for index, path in enumerate(write_slices(folder)):
        edit(path, SeriesInstanceUID=f"1.2.3.9.{index}")


@read("it shows less of the lungs")
def chest_in_two_series(folder):
    write_slices(folder, 1, heights_mm=SLICE_HEIGHTS_MM[17:])
    write_slices(folder, 2, heights_mm=SLICE_HEIGHTS_MM[:17])


@read("can't be measured", "later")
def a_later_study_with_only_a_projection(folder):
    write_slices(folder)
    write_slices(folder, 2, StudyInstanceUID="1.2.9", StudyDate="20210101", SeriesDescription="MIP")


@read("blank")
def blank_slices(folder):
    for path in write_slices(folder)[10:13]:
        edit(path, PixelData=bytes(2 * SLICE_PIXELS**2))


@read("lossy")
def once_compressed_with_loss(folder):
    write_slices(folder, LossyImageCompression="01")


@read()
def overlay_in_the_unused_bits(folder):
    tags = {"BitsStored": 12, "HighBit": 11, "PixelRepresentation": 0}
    write_slices(folder, change=lambda hu: hu + 4096 * np.eye(SLICE_PIXELS), **tags)


@read()
def inverted_for_display(folder):
    write_slices(folder, PhotometricInterpretation="MONOCHROME1")


@read()
def wrong_spacing_between_slices(folder):
    write_slices(folder, SpacingBetweenSlices=-2.5, SliceLocation=0, GantryDetectorTilt=12)


@read("side", is_geometry_true=False)
def prone_but_entered_as_supine(folder):
    write_slices(folder, change=lambda hu: hu[::-1, ::-1])


@refused("2 patients")
def one_id_for_a_woman_and_a_man(folder):
    write_slices(folder, PatientSex="F")
    write_slices(folder, 2, StudyInstanceUID="1.2.9", StudyDate="20210101", PatientSex="M")


@refused("order is unknown")
def two_visits_without_study_uids_and_dates(folder):
    tags = {"StudyInstanceUID": None, "StudyDate": None}
    write_slices(folder, **tags)
    write_slices(folder, 2, FrameOfReferenceUID="1.2.9", **tags)


@read()
def protocol_that_mentions_its_projections(folder):
    write_slices(folder, SeriesDescription="Chest thins for MIP")


@read()
def scan_across_midnight(folder):
    paths = write_slices(folder, StudyDate=None, AcquisitionDate="20191231")
    for path in paths[24:]:
        edit(path, AcquisitionDate="20200101")


@read("(41 slices of 5 mm) was read")
def thicker_series_after_midnight(folder):
    write_slices(folder, 1, StudyDate=None, SeriesDate="20191231")
    write_slices(folder, 2, heights_mm=SLICE_HEIGHTS_MM[::2], StudyDate=None, SeriesDate="20200101")


@read("1.2.3.1+2 (41 slices of 5 mm) was read", "it is of another study")
def two_study_dates_around_midnight(folder):
    write_slices(folder / "a", StudyDate="20191231", change=np.fliplr)
    write_slices(folder / "b")
