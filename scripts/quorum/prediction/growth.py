"""Find a scan's nodules again in an earlier scan of the same patient, and measure their growth."""

import math
from datetime import datetime

import numpy as np
import SimpleITK as sitk

from quorum.core.errors import InputError
from quorum.images.geometry import Geometry, whole_geometry
from quorum.images.image_files import as_itk
from quorum.images.scans import read_grid
from quorum.prediction.findings import outline
from quorum.prediction.lungs import header_of
from quorum.prediction.regions import point_region

SPACING_MM = 4.0
# ASSUME: the lungs move smoothly: coarse steps first, each field smoothed over 1.5 voxels (choice;
# the test warps a real scan by up to 20 mm)
STEPS = ((2, 60), (1, 40))
SMOOTHING_VOX = 1.5
WINDOW_HU = (-1000, 200)
# ASSUME: volumes measured twice on one day differ by up to 25 % (Bartlett 2022, doi
# 10.1007/s00330-021-08302-0, which quotes the studies behind the BTS guideline)
ERROR = 0.25
# ASSUME: what is outlined further from the expected place, and further than the nodule is long, is
# another structure (choice)
MAX_DISTANCE_MM = 15.0
OUTLINED, ABSENT, OUTSIDE = "outlined", "not outlined", "outside the scan"


def coarse_image(scan) -> sitk.Image:
    """Return a scan on a coarse grid with its position, HU clipped to lung and soft tissue."""
    grid = whole_geometry(scan.raster.geometry, SPACING_MM)
    image = as_itk(np.clip(read_grid(scan, grid)[0], *WINDOW_HU), grid)
    return sitk.Cast(image, sitk.sitkFloat32)


def register(now: sitk.Image, before: sitk.Image, shift_mm) -> sitk.Transform:
    """Return the transform from points of one scan to the same points of an earlier one, LPS mm.

    The images are from `coarse_image`; `shift_mm`, (3,), is from the lungs' centre in `now` to that
    in `before`.

    Source: demons with symmetric forces, Vercauteren 2009 (10.1016/j.neuroimage.2008.10.040).
    """
    shift = sitk.TranslationTransform(3, [float(value) for value in shift_mm])
    moved = sitk.Resample(before, now, shift, sitk.sitkLinear, float(WINDOW_HU[0]))
    field = None
    for shrink, iterations in STEPS:
        pair = [sitk.BinShrink(image, [shrink] * 3) for image in (now, moved)]
        demons = sitk.FastSymmetricForcesDemonsRegistrationFilter()
        demons.SetNumberOfIterations(iterations)
        demons.SetStandardDeviations(SMOOTHING_VOX)
        if field is None:
            field = demons.Execute(*pair)
        else:
            field = sitk.Resample(field, pair[0], sitk.Transform(), sitk.sitkLinear, 0.0)
            field = demons.Execute(*pair, field)
    # The last one is applied first.
    return sitk.CompositeTransform([shift, sitk.DisplacementFieldTransform(field)])


def follow_back(findings: list, scans: tuple, lungs: tuple, *, model: dict, **options):
    """Add volume, growth and doubling time since an earlier scan to the findings' rows.

    Also `in_earlier`: whether it was outlined there, or the place is outside that scan.

    `scans` and `lungs` are pairs: this one and the earlier one. The model outlines both; the
    options are for `predict_region`.
    """
    middles = [np.mean(one.box_lps_mm(0), axis=0) for one in lungs]
    transform = register(*map(coarse_image, scans), middles[1] - middles[0])
    days = days_between(*scans)
    for finding in findings:
        place = transform.TransformPoint(finding.row["center_lps_mm"])
        finding.row["in_earlier"] = OUTSIDE
        if not holds(scans[1].raster.geometry, place):
            continue
        region = point_region(scans[1], place, model=model, name="earlier")
        *_, found = outline(model, scans[1], region, lungs=lungs[1], **options)
        finding.row["in_earlier"] = ABSENT
        most_mm = max(MAX_DISTANCE_MM, finding.row["long_axis_mm"])
        pair = [*found[:1], finding]
        if len(pair) < 2 or not all(one.tight.any() for one in pair):
            continue
        if math.dist(found[0].row["center_lps_mm"], place) < most_mm:
            volumes_mm3 = [one.row["tight_volume_mm3"] for one in pair]
            finding.row.update(growth_of(*volumes_mm3, days), in_earlier=OUTLINED)


def holds(geometry: Geometry, point_lps_mm) -> bool:
    """Return whether a point lies inside a scan."""
    index = geometry.lps_to_index(point_lps_mm)
    return bool((index >= 0).all() and (index <= np.array(geometry.shape) - 1).all())


def growth_of(before_mm3: float, now_mm3: float, days: int | None) -> dict:
    """Return the columns about growth; the doubling time only beyond the error of measurement."""
    growth, doubling_days = now_mm3 / before_mm3 - 1, None
    if days and growth > ERROR:
        doubling_days = days * np.log(2) / np.log(now_mm3 / before_mm3)
    return {
        "previous_volume_mm3": before_mm3,
        "growth": growth,
        "doubling_time_days": doubling_days,
    }


def days_between(now, before) -> int | None:
    """Return the days from the earlier scan to this one; None if a date is missing or invalid."""
    dates = []
    for scan in (now, before):
        names = ["AcquisitionDate", "SeriesDate", "StudyDate"]
        header = header_of(scan, names)
        text = next((str(header[name].value) for name in names if header.get(name)), "")
        try:
            dates.append(datetime.strptime(text, "%Y%m%d"))
        except ValueError:
            return None
    days = (dates[0] - dates[1]).days
    if days < 0:
        raise InputError(
            f"the earlier scan was made {-days} days after this one",
            "an earlier scan of the same patient",
            "exchange --image and --previous",
        )
    return days
