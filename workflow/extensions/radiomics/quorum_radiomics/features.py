"""Radiomic features of a mask: shape by SimpleITK, intensity and texture by MIRP.

MIRP is optional (`make env-radiomics`). It could measure shape too, but its Moran's I takes up to
30 s per mask.

Source: Zwanenburg 2020, IBSI (doi 10.1148/radiol.2020191145); MIRP (doi 10.21105/joss.06413).
"""

import logging

import numpy as np
import SimpleITK as sitk

from quorum.core.arrays import Array
from quorum.images.geometry import tight_box

MIN_VOXELS = 27
"""The size of the smallest mask that is measured. Textures need neighbours."""

_BIN_WIDTH_HU = 25.0
_RANGE_HU = (-1000.0, 400.0)
_FAMILIES = ("statistics", "glcm", "glrlm", "glszm", "ngtdm")
# How MIRP's names for the features of these families begin.
_FEATURE_PATTERN = r"(stat|cm|rlm|szm|ngt)_"
_LABEL = 1


def measure_features(image_hu: Array, mask: Array, spacing_mm: float) -> dict[str, float]:
    """Return all features of a mask in a CT by name. Both are (z, y, x), with cubic voxels."""
    box = tight_box(mask)
    texture = texture_features(
        image_hu[box],
        mask[box],
        spacing_mm,
        image_modality="ct",
        resegmentation_intensity_range=list(_RANGE_HU),
    )
    return shape_features(mask[box], spacing_mm) | texture


def shape_features(mask: Array, spacing_mm: float) -> dict[str, float]:
    """Return the features of a mask's shape by name. It is (z, y, x), with cubic voxels."""
    image = sitk.GetImageFromArray(mask.astype(np.uint8))
    image.SetSpacing([spacing_mm] * 3)
    shape = sitk.LabelShapeStatisticsImageFilter()
    shape.ComputeFeretDiameterOn()
    shape.Execute(image)
    return {
        "shape_volume": shape.GetPhysicalSize(_LABEL),
        "shape_perimeter": shape.GetPerimeter(_LABEL),
        "shape_roundness": shape.GetRoundness(_LABEL),
        "shape_elongation": shape.GetElongation(_LABEL),
        "shape_flatness": shape.GetFlatness(_LABEL),
        "shape_max_diameter": shape.GetFeretDiameter(_LABEL),
    }


def texture_features(
    image: Array, mask: Array, spacing_mm: float, **mirp_settings: object
) -> dict[str, float]:
    """Return MIRP's features of intensity and texture by name.

    Args:
        image: (z, y, x).
        mask: The voxels to measure, in the image's shape.
        spacing_mm: The edge length of a voxel.
        mirp_settings: Further arguments of `mirp.extract_features`.
    """
    from mirp import extract_features

    settings = {
        "base_feature_families": list(_FAMILIES),
        "base_discretisation_method": "fixed_bin_size",
        "base_discretisation_bin_width": _BIN_WIDTH_HU,
        **mirp_settings,
    }
    # MIRP logs every call.
    logging.disable(logging.INFO)
    try:
        table, *_ = extract_features(
            image=image.astype(np.float32),
            mask=mask.astype(np.uint8),
            image_spacing=spacing_mm,
            **settings,
        )
    finally:
        logging.disable(logging.NOTSET)
    is_feature = table.columns.str.match(_FEATURE_PATTERN)
    return dict(table.loc[0, is_feature].astype(float).to_dict())
