"""Images and masks as users keep them, for tests of their own folders; most are synthetic."""

from pathlib import Path

import numpy as np
import pydicom
import SimpleITK as sitk
from dicom_factory import COLUMNS, ROWS, write_series
from PIL import Image

from quorum.export.dicom_seg import TYPE_2
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume
from quorum.images.scans import read_grid


def write(path: Path, array, spacing_mm=(1.0, 1.0, 3.0), origin=(0.0, 0.0, 0.0)):
    """Write an array as a volume, or as a photograph."""
    path.parent.mkdir(parents=True, exist_ok=True)
    if path.suffix == ".png":
        Image.fromarray(np.asarray(array, np.uint8)).save(path)
        return
    image = sitk.GetImageFromArray(array)
    image.SetSpacing(spacing_mm)
    image.SetOrigin(origin)
    sitk.WriteImage(image, path)


def write_resliced(path: Path, scan, spacing_mm: float):
    """Write a scan with other slices, as thick as they are apart; thinner ones are interpolated."""
    own = scan.raster.geometry.canonical()
    shape = int((own.shape[0] - 1) * own.spacing_mm[0] / spacing_mm) + 1, *own.shape[1:]
    spacing_mm, first = (spacing_mm, *own.spacing_mm[1:]), own.index_to_lps((0, 0, 0))
    grid = Geometry.regular(shape, spacing_mm, first, own.direction)
    write_volume(path, read_grid(scan, grid)[0], grid)


def make_seg(paths: list, mask, uid: str = "1.2.5", labels=("lesion",), **changes):
    """Return a DICOM SEG for a series' slices in ascending order.

    The mask is (z, y, x), or (z, y, x, segment) with one label each. Changes are elements of the
    file by keyword.
    """
    import highdicom
    from pydicom.sr.codedict import codes

    slices = [pydicom.dcmread(path) for path in paths]
    for one in slices:
        for keyword in TYPE_2:
            setattr(one, keyword, "")
        one.PatientID, one.StudyInstanceUID, one.FrameOfReferenceUID = "P1", "1.2.3", "1.2.4"
    kind = codes.SCT.Lesion
    about = [
        highdicom.seg.SegmentDescription(number, label, kind, kind, "MANUAL")
        for number, label in enumerate(labels, 1)
    ]
    seg = highdicom.seg.Segmentation(
        slices, mask, "BINARY", about, uid, 1, f"{uid}.1", 1, "test", "test", "1", "1"
    )
    for keyword, value in changes.items():
        setattr(seg, keyword, value)
    return seg


def write_brain(root, patient, described, seg_at=0, **changes):
    """Write an examination with one series per description, each with its own grid, and a SEG.

    Every series has a bright cube where the tumour is, at the same place in the patient.
    """
    for number, about in enumerate(described):
        z_mm = np.arange(0, 36, 3 + number)
        pixels = [np.full((ROWS, COLUMNS), 100 * (number + 1), np.int16) for _ in z_mm]
        for z, plane in zip(z_mm, pixels, strict=True):
            if 9 <= z <= 24:
                plane[10:20, 5:15] += 500
        uid = f"1.2.826.{patient}.{number}"
        paths = write_series(
            root / uid, z_mm, pixels, SeriesInstanceUID=uid, PatientID=f"UPENN-GBM-0000{patient}",
            SeriesDescription=f"{about}: Processed_CaPTk", Modality="MR", StudyDate="20020206",
            FrameOfReferenceUID="1.2.4", StudyInstanceUID=f"1.2.826.{patient}",
        )  # fmt: skip
        if number == seg_at:
            mask = np.zeros((len(z_mm), ROWS, COLUMNS, 3), np.uint8)
            for segment, rows in enumerate((slice(10, 12), slice(12, 17), slice(17, 20))):
                mask[3:9, rows, 5:15, segment] = 1
            labels = ("Necrosis", "Edema", "Enhancing Lesion")
            ids = {
                "PatientID": f"UPENN-GBM-0000{patient}",
                "StudyInstanceUID": f"1.2.826.{patient}",
            }
            seg = make_seg(paths, mask, f"{uid}.9", labels, **ids, **changes)
            seg.save_as(root / f"{uid}.seg.dcm")
