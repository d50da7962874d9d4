"""Small CT series with four reads, built to the description of LIDC-annot-NLST501."""

from pathlib import Path
from typing import NamedTuple

import numpy as np
from dicom_factory import write_series
from image_folders import make_seg

from quorum.core.arrays import BoolArray

SHAPE_VOX = (24, 72, 72)
SPACING_MM = (2.0, 0.7, 0.7)
ORIGIN_ZYX_MM = (0.0, -30.0, -20.0)
DESCRIPTION = "0,OPA,SE,VZOOM,B50f,340,2,120,105,60,na"

_LUNG_HU = -850
_NODULE_HU = 20
_NOISE_HU = 20
# The published masks can be this far from their slices.
_Z_ERROR_MM = 0.01


class Ball(NamedTuple):
    """A nodule, or a reader's mask of it. Its centre is (z, y, x) from the first voxel's."""

    center_mm: tuple[float, float, float]
    radius_mm: float

    def mask(self) -> BoolArray:
        """Return its voxels in a scan, (z, y, x)."""
        positions_mm = np.moveaxis(np.indices(SHAPE_VOX), 0, -1) * SPACING_MM
        return np.linalg.norm(positions_mm - self.center_mm, axis=-1) <= self.radius_mm


def write_ct(
    folder: Path, patient: int, nodules: list[Ball], num_slices: int = SHAPE_VOX[0]
) -> list[Path]:
    """Write a patient's series of lung with some nodules below `folder`; return its files.

    It ends after `num_slices`.
    """
    image_hu = np.random.default_rng(patient).normal(_LUNG_HU, _NOISE_HU, SHAPE_VOX)
    for nodule in nodules:
        image_hu[nodule.mask()] += _NODULE_HU - _LUNG_HU
    series_uid = f"1.2.840.5.{patient}"
    return write_series(
        folder / series_uid,
        np.arange(num_slices) * SPACING_MM[0],
        image_hu[:num_slices].astype(np.int16),
        SeriesInstanceUID=series_uid,
        RescaleIntercept=0,
        SeriesDescription=DESCRIPTION,
        **_examination(patient),
    )


def write_read(slices: list[Path], patient: int, read: int, masks: list[Ball]) -> Path:
    """Write one reader's DICOM SEG beside its series, and return its path.

    It has an automatic segment of the lungs, and one segment per mask. `read` numbers the reader.
    """
    lungs = np.ones(SHAPE_VOX, bool)
    segments = np.stack([lungs, *(ball.mask() for ball in masks)], axis=-1).astype(np.uint8)
    series_uid = f"1.2.276.5.{patient}.{read}"
    seg = make_seg(
        slices,
        segments[: len(slices)],
        series_uid,
        labels=["Lung", *["Nodule"] * len(masks)],
        SeriesDescription=f"SEG,{DESCRIPTION}",
        ContentCreatorName=f"reader{read}",
        **_examination(patient),
    )
    seg.SegmentSequence[0].SegmentAlgorithmType = "AUTOMATIC"
    for frame in seg.PerFrameFunctionalGroupsSequence:
        frame.PlanePositionSequence[0].ImagePositionPatient[2] += _Z_ERROR_MM
    path = slices[0].parents[1] / series_uid / "read.dcm"
    path.parent.mkdir()
    seg.save_as(path, enforce_file_format=True)
    return path


def _examination(patient: int) -> dict[str, object]:
    """Return the DICOM elements that all files of a patient share."""
    return {
        "PatientID": str(patient),
        "StudyInstanceUID": f"1.2.840.4.{patient}",
        "FrameOfReferenceUID": "1.2.4",
        "SeriesNumber": 2,
    }
