"""Place the volumes of `lidc-vois` in their series. pylidc does it, so that tests can compare."""

from pathlib import Path

import numpy as np
import pandas as pd
import SimpleITK as sitk
from pylidc_today import import_pylidc

from quorum.images.geometry import tight_box


def list_volumes(masks: Path) -> pd.DataFrame:
    """Return the table volumes.csv for a folder of masks, each the union of a nodule's readers.

    Raises:
        ValueError: If a mask isn't that of a nodule in pylidc.
    """
    return pd.DataFrame([_place(path) for path in sorted(masks.glob("*.nii.gz"))])


def _place(path: Path) -> dict[str, object]:
    image = sitk.ReadImage(path)
    mask = sitk.GetArrayFromImage(image) > 0
    box = tight_box(mask, margin=0)
    patient_id = path.name.partition("_")[0]
    annotations, first_voxel = _find_nodule(patient_id, mask[box])

    slice0, row0, col0 = (first_voxel - [side.start for side in box]).tolist()
    origin_x_mm, origin_y_mm, _ = image.TransformIndexToPhysicalPoint((-col0, -row0, 0))
    return {
        "file": path.name,
        "patient_id": patient_id,
        "series_uid": annotations[0].scan.series_instance_uid,
        "num_annotations": len(annotations),
        "annotation_ids": " ".join(str(annotation.id) for annotation in annotations),
        "row0": row0,
        "col0": col0,
        "slice0": slice0,
        "num_rows": image.GetHeight(),
        "num_columns": image.GetWidth(),
        "num_slices": image.GetDepth(),
        "series_origin_x_mm": round(origin_x_mm, 3),
        "series_origin_y_mm": round(origin_y_mm, 3),
    }


def _find_nodule(patient_id: str, mask: np.ndarray) -> tuple[list, np.ndarray]:
    """Return the annotations whose union is a tightly cropped mask, and its start (z, y, x)."""
    pylidc = import_pylidc()
    for scan in pylidc.query(pylidc.Scan).filter_by(patient_id=patient_id):
        for annotations in scan.cluster_annotations(verbose=False):
            union, (rows, columns, slices), _ = pylidc.utils.consensus(annotations, clevel=0.25)
            union = np.moveaxis(union, -1, 0)
            box = tight_box(union, margin=0)
            if np.array_equal(union[box], mask):
                corner = np.array([slices.start, rows.start, columns.start])
                return annotations, corner + np.argwhere(union).min(axis=0)
    raise ValueError(f"no nodule of {patient_id} has this mask")
