"""Measure radiomic features of every nodule, once per reader's outline.

Reads
    --shard  HDF5 of nodules
Method
    Intensity and texture by MIRP, as IBSI defines them, on the 1 mm grid, with bins of 25 HU from
    -1000 HU. Shape by SimpleITK, because MIRP's Moran's I takes up to 30 s per outline. Outlines of
    fewer than 27 voxels are left out: textures need neighbours.
Source
    Zwanenburg 2020, IBSI (doi 10.1148/radiol.2020191145); MIRP (doi 10.21105/joss.06413).
"""

import logging

import numpy as np
import SimpleITK as sitk

from quorum.core.command import make_parser, run_command
from quorum.core.logs import log_counts, progress
from quorum.core.run_files import require_packages
from quorum.images.geometry import tight_box
from quorum.samples.shards import open_shards

FAMILIES = ["statistics", "glcm", "glrlm", "glszm", "ngtdm"]
BIN_HU, RANGE_HU = 25.0, [-1000.0, 400.0]
MIN_VOX = 27
SHAPES = {
    "shape_volume": "GetPhysicalSize",
    "shape_perimeter": "GetPerimeter",
    "shape_roundness": "GetRoundness",
    "shape_elongation": "GetElongation",
    "shape_flatness": "GetFlatness",
    "shape_max_diameter": "GetFeretDiameter",
}


def shape_features(mask, spacing_mm: float) -> dict:
    """Return the shape of a mask (z, y, x)."""
    image = sitk.GetImageFromArray(mask.astype(np.uint8))
    image.SetSpacing([spacing_mm] * 3)
    shape = sitk.LabelShapeStatisticsImageFilter()
    shape.ComputeFeretDiameterOn()
    shape.Execute(image)
    return {name: getattr(shape, method)(1) for name, method in SHAPES.items()}


def texture_features(image, mask, spacing_mm: float, **options) -> dict:
    """Return MIRP's features of an image (z, y, x) in a mask."""
    from mirp import extract_features

    settings = {
        "base_feature_families": FAMILIES,
        "base_discretisation_method": "fixed_bin_size",
        "base_discretisation_bin_width": BIN_HU,
    }
    logging.disable(logging.INFO)  # MIRP logs every call
    found = extract_features(
        image=image.astype(np.float32), mask=mask.astype(np.uint8), image_spacing=spacing_mm,
        **(settings | options),
    )[0]  # fmt: skip
    logging.disable(logging.NOTSET)
    is_feature = found.columns.str.match(r"(stat|cm|rlm|szm|ngt)_")
    return found.loc[0, is_feature].astype(float).to_dict()


def measure_outline(image, mask, spacing_mm: float) -> dict:
    """Return all features of one outline, from a box around it."""
    box = tight_box(mask)
    options = {"image_modality": "ct", "resegmentation_intensity_range": RANGE_HU}
    found = texture_features(image[box], mask[box], spacing_mm, **options)
    return {**shape_features(mask[box], spacing_mm), **found}


def main(argv=None):
    """Read a shard, measure every outline, write the table."""
    args = make_parser(__doc__, "shard", writes="features=radiomics").parse_args(argv)
    require_packages("mirp", env="radiomics")
    samples, rows, num_all = open_shards(args.shard), [], 0
    for k in progress(range(len(samples)), "nodules"):
        image, readers = samples.image(k)[0], samples.readers(k)[0]
        for reader in range(int(samples.num_readers[k])):
            mask, num_all = readers >> reader & 1, num_all + 1
            if mask.sum() >= MIN_VOX:
                found = measure_outline(image, mask, samples.spacing_mm)
                names = {"sample_id": str(samples.sample_id[k]), "reader": reader + 1}
                rows += [{**names, "feature": name, "value": v} for name, v in found.items()]
    args.write(__file__, features=rows)
    went_out = len({(row["sample_id"], row["reader"]) for row in rows})
    dropped = {f"fewer than {MIN_VOX} voxels": num_all - went_out}
    log_counts("outlines", came_in=num_all, dropped=dropped, went_out=went_out)


if __name__ == "__main__":
    run_command(main)
