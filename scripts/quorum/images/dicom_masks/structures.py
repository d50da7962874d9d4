"""Write the masks of any named structures as a DICOM SEG or RTSTRUCT of their series."""

from collections.abc import Sequence
from pathlib import Path
from typing import Literal, NamedTuple

import highdicom
import numpy as np
from pydicom.dataset import Dataset
from pydicom.sr.codedict import codes
from pydicom.uid import ImplicitVRLittleEndian, RTStructureSetStorage

from quorum import __version__
from quorum.core.arrays import Array, BoolArray
from quorum.images.dicom_masks.exported_masks import MAX_LABEL_LENGTH
from quorum.images.dicom_masks.polygons import keyhole_polygons
from quorum.images.dicom_masks.seg import MANUFACTURER, new_uid
from quorum.images.dicom_masks.sources import (
    on_stored_slice,
    refer_to_frames,
    slice_reference,
    state_slice_step,
)
from quorum.images.geometry import Geometry

_SERIES_NUMBER = 9300
# The class by which an RTSTRUCT refers to its study: Detached Study Management.
_STUDY_CLASS = "1.2.840.10008.3.1.2.3.1"
_ROI_COLORS = ((47, 155, 255), (245, 184, 0), (34, 197, 94), (232, 95, 216), (255, 77, 77))


class NamedMask(NamedTuple):
    """A structure's mask (z, y, x) in any box of its series, with the geometry of that box.

    The mask of a 2D image has no geometry: it covers the image pixel for pixel.
    """

    name: str
    values: Array
    geometry: Geometry | None
    algorithm_type: Literal["AUTOMATIC", "SEMIAUTOMATIC"] = "SEMIAUTOMATIC"

    def on_slice(self, header: Dataset) -> Array:
        """Return the values on a stored slice: (rows, columns)."""
        values = self.values
        if self.geometry is not None:
            values = on_stored_slice(values[None], self.geometry, header)
        plane: Array = values[0]
        return plane


def write_seg(
    path: Path, masks: Sequence[NamedMask], headers: Sequence[Dataset], method: str
) -> None:
    """Write a Segmentation with a segment per mask. An empty mask is a segment without voxels.

    Args:
        path: The file.
        masks: Boolean; or floats from 0 to 1, which make a fractional SEG with 256 levels.
        headers: The series' `scan_headers`, or one `image_header`.
        method: How the masks were computed, in a few words.
    """
    touched = [header for header in headers if any(mask.on_slice(header).any() for mask in masks)]
    sources = touched or headers[:1]
    pixels = np.array([[mask.on_slice(header) for mask in masks] for header in sources])
    family = codes.cid7162.MorphologicalOperations
    if all(mask.algorithm_type == "AUTOMATIC" for mask in masks):
        family = codes.cid7162.ArtificialIntelligence
    algorithm = highdicom.AlgorithmIdentificationSequence(
        name=method, family=family, version=__version__
    )
    segments = [
        highdicom.seg.SegmentDescription(
            segment_number=number,
            segment_label=mask.name[:MAX_LABEL_LENGTH],
            segmented_property_category=codes.SCT.Tissue,
            segmented_property_type=codes.SCT.Tissue,
            algorithm_type=mask.algorithm_type,
            algorithm_identification=algorithm,
        )
        for number, mask in enumerate(masks, start=1)
    ]
    seg = highdicom.seg.Segmentation(
        source_images=sources,
        pixel_array=np.moveaxis(pixels, 1, -1),
        segmentation_type="BINARY" if pixels.dtype == bool else "FRACTIONAL",
        segment_descriptions=segments,
        series_instance_uid=new_uid(),
        series_number=_SERIES_NUMBER,
        sop_instance_uid=new_uid(),
        instance_number=1,
        manufacturer=MANUFACTURER,
        manufacturer_model_name=MANUFACTURER,
        software_versions=__version__,
        device_serial_number="0",
        series_description=method,
        omit_empty_frames=bool(touched),
    )
    seg.SpecificCharacterSet = headers[0].SpecificCharacterSet
    if "ImagePositionPatient" in headers[0]:
        state_slice_step(seg, sources, headers)
    refer_to_frames(seg, sources)
    seg.save_as(path)


def write_rtstruct(
    path: Path, masks: Sequence[NamedMask], headers: Sequence[Dataset], method: str
) -> None:
    """Write an RT Structure Set with an ROI per boolean mask. The arguments are `write_seg`'s.

    The contours are each slice's `keyhole_polygons`.

    Source: DICOM PS3.3 A.19.
    """
    first = headers[0]
    # With explicit VR, the points of a contour couldn't exceed 64 kB.
    rtstruct = highdicom.SOPClass(
        study_instance_uid=first.StudyInstanceUID,
        series_instance_uid=new_uid(),
        series_number=_SERIES_NUMBER,
        sop_instance_uid=new_uid(),
        sop_class_uid=RTStructureSetStorage,
        instance_number=1,
        modality="RTSTRUCT",
        manufacturer=MANUFACTURER,
        transfer_syntax_uid=ImplicitVRLittleEndian,
        series_description=method,
    )
    rtstruct.copy_patient_and_study_information(first)
    rtstruct.update(
        _item(
            SpecificCharacterSet=first.SpecificCharacterSet,
            OperatorsName="",
            FrameOfReferenceUID=first.FrameOfReferenceUID,
            PositionReferenceIndicator="",
            StructureSetLabel=MANUFACTURER,
            StructureSetName=method,
            StructureSetDate="",
            StructureSetTime="",
            ReferencedFrameOfReferenceSequence=[_frame_of_reference(headers)],
            StructureSetROISequence=[],
            ROIContourSequence=[],
            RTROIObservationsSequence=[],
        )
    )
    for number, mask in enumerate(masks, start=1):
        _add_roi(rtstruct, number, mask, headers)
    rtstruct.save_as(path, enforce_file_format=True)


def _frame_of_reference(headers: Sequence[Dataset]) -> Dataset:
    first = headers[0]
    series = _item(
        SeriesInstanceUID=first.SeriesInstanceUID,
        ContourImageSequence=[slice_reference(header) for header in headers],
    )
    study = _item(
        ReferencedSOPClassUID=_STUDY_CLASS,
        ReferencedSOPInstanceUID=first.StudyInstanceUID,
        RTReferencedSeriesSequence=[series],
    )
    return _item(FrameOfReferenceUID=first.FrameOfReferenceUID, RTReferencedStudySequence=[study])


def _add_roi(rtstruct: Dataset, number: int, mask: NamedMask, headers: Sequence[Dataset]) -> None:
    definition = _item(
        ROINumber=number,
        ReferencedFrameOfReferenceUID=rtstruct.FrameOfReferenceUID,
        ROIName=mask.name[:MAX_LABEL_LENGTH],
        ROIGenerationAlgorithm=mask.algorithm_type,
    )
    color = _ROI_COLORS[(number - 1) % len(_ROI_COLORS)]
    drawing = _item(ReferencedROINumber=number, ROIDisplayColor=list(color))
    contours = [item for header in headers for item in _contours(mask.on_slice(header), header)]
    if contours:
        drawing.ContourSequence = contours
    observation = _item(
        ObservationNumber=number,
        ReferencedROINumber=number,
        RTROIInterpretedType="",
        ROIInterpreter="",
    )
    rtstruct.StructureSetROISequence.append(definition)
    rtstruct.ROIContourSequence.append(drawing)
    rtstruct.RTROIObservationsSequence.append(observation)


def _contours(plane: BoolArray, header: Dataset) -> list[Dataset]:
    """Return the items of a ContourSequence for a mask on one slice."""
    if not plane.any():
        return []
    corner_lps_mm = np.array(header.ImagePositionPatient, float)
    right, down = np.array(header.ImageOrientationPatient, float).reshape(2, 3)
    row_mm, column_mm = np.array(header.PixelSpacing, float)
    contours = []
    for points_xy in keyhole_polygons(plane):
        points_lps_mm = corner_lps_mm + points_xy @ np.array([column_mm * right, row_mm * down])
        contours.append(
            _item(
                ContourImageSequence=[slice_reference(header)],
                ContourGeometricType="CLOSED_PLANAR",
                NumberOfContourPoints=len(points_xy),
                ContourData=[f"{value:.3f}" for value in points_lps_mm.ravel()],
            )
        )
    return contours


def _item(**attributes: object) -> Dataset:
    item = Dataset()
    for keyword, value in attributes.items():
        setattr(item, keyword, value)
    return item
