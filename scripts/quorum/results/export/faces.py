"""Tell whether a DICOM series may show a face, which a rendering of its skin would reveal.

Source: Schwarz et al. 2019, doi 10.1056/NEJMc1908881 (faces from MR can be recognised).
"""

import re
from collections.abc import Iterable, Iterator, Set
from typing import Literal, TypeAlias

import numpy as np
import pandas as pd
from pydicom.dataset import Dataset

from quorum.core.arrays import FloatArray
from quorum.images.dicom.elements import FrameElements

Region: TypeAlias = Literal["head", "limb", "organ", "no face", "unknown"]
"""What a header says. It may name the chest, or an organ, although the scan includes the head."""

MIN_FRAMES = 8
"""Fewer frames, such as a radiograph or a localizer, give no surface."""

_DESCRIPTIONS = (
    "BodyPartExamined",
    "StudyDescription",
    "SeriesDescription",
    "ProtocolName",
    "PerformedProcedureStepDescription",
    "RequestedProcedureDescription",
)
# The first words are also glued to others, as in RoutineHead. The last are too short for prefixes.
_HEAD = re.compile(
    r"(?<!over)(?<!(?:femoral|humeral).)(head|neck)|brain|skull|pharyn|laryn"
    r"|(?<![a-z])(crani|cerebr|face|facial|orbit|optic|sinus|jaw|maxill|mandib|dental|pituitar"
    r"|thyroid|vertex|c.?spine|cervical.?spine|spine.?cervical|whole.?body|total.?body|full.?body"
    r"|kopf|hals|sch(ä|ae)del|ganzk)"
    r"|(?<![a-z])(wb|eyes?|ears?|iac|cr[aâ]ne)(?![a-z])",
    re.IGNORECASE,
)
_WITHOUT_SKIN = ("SEG", "RTDOSE")
_LIMB = re.compile(
    r"EXTREMITY|ARM|SHOULDER|ELBOW|FOREARM|WRIST|HAND|FINGER|HIP|LEG|THIGH|FEMUR|KNEE|CALF|ANKLE"
    r"|FOOT"
)
# These are often scanned in a small field of view, which is as narrow as a head.
_ORGAN = re.compile(r"HEART|BREAST|PROSTATE|RECTUM|UTERUS|CERVIX|BLADDER|[TLS]+SPINE")

_CELL_MM = 10
_SAMPLING_MM = 3
_SKIN_HU = -500
# ASSUME: a head is a part of the body that is 80 to 240 mm wide, over a height of 50 mm or over the
# whole volume (choice). An adult's trunk is wider, and a chest CT has less of the neck.
_HEAD_WIDTH_MM = (80, 240)
_MIN_HEAD_HEIGHT_MM = 50
# The table is thinner than this.
_MIN_BODY_DEPTH_MM = 40


def stated_region(header: Dataset) -> Region:
    """Return what a file's header says about a face. Any mention of the head outweighs the rest."""
    if header.get("RecognizableVisualFeatures") == "NO" or header.get("Modality") in _WITHOUT_SKIN:
        return "no face"
    texts = [header.get(keyword, "") for keyword in _DESCRIPTIONS]
    # An enhanced file has its regions inside its functional groups.
    regions = (each.value for each in header.iterall() if each.keyword == "AnatomicRegionSequence")
    texts += [code.get("CodeMeaning", "") for codes in regions for code in codes]
    if any(_HEAD.search(str(text)) for text in texts):
        return "head"
    body_part = str(header.get("BodyPartExamined", ""))
    if _LIMB.fullmatch(body_part):
        return "limb"
    return "organ" if _ORGAN.fullmatch(body_part) else "unknown"


def has_shape_of_head(files: Iterable[Dataset], regions: Set[Region]) -> bool:
    """Return whether a part of the body in a series is as wide as a head, in any orientation.

    Frames without a position in the patient don't count. If the headers' `regions` are limbs or
    organs, neither does a narrow part that these explain.
    """
    frames: list[pd.Series] = []
    modality = ""
    for file in files:
        frames += _cell_means(file)
        modality = file.get("Modality", "")
    if len(frames) < MIN_FRAMES:
        return False
    means = pd.concat(frames).groupby(level=["z", "x", "y"]).mean()
    is_body = means > (_SKIN_HU if modality == "CT" else means.mean() / 2)

    ends = means[is_body].index.to_frame(index=False).groupby(["z", "x"])["y"].agg(["min", "max"])
    depths_mm = (ends["max"] - ends["min"] + 1) * _CELL_MM
    columns = depths_mm[depths_mm >= _MIN_BODY_DEPTH_MM].index.to_frame(index=False)
    by_height = columns.groupby("z")["x"]
    widths_mm = by_height.agg(_longest_run) * _CELL_MM
    is_head = widths_mm.between(*_HEAD_WIDTH_MM)
    if "unknown" not in regions:
        left, right = by_height.min(), by_height.max()
        if modality == "MR":
            # A coil may show two breasts, but not the chest between them.
            widths_mm = (right - left + 1) * _CELL_MM
        is_trunk = widths_mm > _HEAD_WIDTH_MM[1]
        if is_trunk.any():
            is_head &= widths_mm.index > widths_mm.index[is_trunk].max()
        else:
            # A small field of view cuts the trunk off, whereas a head has air on both sides.
            field = means.index.to_frame(index=False).groupby("z")["x"].agg(["min", "max"])
            field = field.loc[widths_mm.index]
            is_head &= (left > field["min"]) & (right < field["max"]) & ("organ" in regions)
    return bool(
        is_head.any() and (is_head.all() or is_head.sum() * _CELL_MM >= _MIN_HEAD_HEIGHT_MM)
    )


def _cell_means(file: Dataset) -> Iterator[pd.Series]:
    """Yield each frame's mean values in the cells of a coarse grid, indexed by x, y, z in LPS."""
    shape = (-1, file.Rows, file.Columns, file.SamplesPerPixel)
    for number, pixels in enumerate(file.pixel_array.reshape(shape)):
        frame = FrameElements(file, number)
        origin_mm = np.array(frame.numbers("ImagePositionPatient", 3))
        along_row, along_column = np.reshape(frame.numbers("ImageOrientationPatient", 6), (2, 3))
        spacing_mm = np.array(frame.numbers("PixelSpacing", 2))
        if not (np.isfinite([*origin_mm, *along_row]).all() and (spacing_mm > 0).all()):
            continue
        steps = np.clip(_SAMPLING_MM // spacing_mm, 1, pixels.shape[:2]).astype(int)
        rows, columns = np.mgrid[: file.Rows : steps[0], : file.Columns : steps[1]].reshape(2, -1)
        positions_mm: FloatArray = (
            origin_mm
            + np.outer(rows * spacing_mm[0], along_column)
            + np.outer(columns * spacing_mm[1], along_row)
        )
        values = pixels[rows, columns, 0] * frame.number("RescaleSlope", 1.0)
        cells = pd.DataFrame(positions_mm // _CELL_MM, columns=["x", "y", "z"])
        cells["value"] = values + frame.number("RescaleIntercept", 0.0)
        yield cells.groupby(["x", "y", "z"])["value"].mean()


def _longest_run(cells: pd.Series) -> int:
    """Return the most neighbours in a row among ascending cells, so that arms don't count."""
    return int((cells.diff() != 1).cumsum().value_counts().max())
