"""The field of view and the scores of `second_reader`."""

from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
from scipy import ndimage

from quorum.cases.case import FolderCase
from quorum.core.arrays import Array, BoolArray
from quorum.data.samples.source import DATASETS
from quorum.images.image_files import read_image
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.overlap import dice
from quorum.results.papers.measuring import Measurement, Measurements


class PixelScores(NamedTuple):
    """How a mask's pixels agree with those of a reference."""

    sensitivity: float
    specificity: float
    precision: float
    f1: float


def score_photographs(folder: Path, max_background_red: int) -> Measurements:
    """Score the second reader's masks against the first's, in a folder of the data set `fundus`.

    The scores are means over the photographs, within the field of view and in the whole image.
    """
    samples = DATASETS.parse({"kind": "fundus", "root": str(folder)}).list_samples({})
    scores: dict[str, list[PixelScores]] = {"field_of_view": [], "whole_image": []}
    for sample in samples:
        case = sample.recipe_as(FolderCase)
        is_inside = field_of_view(_first_channel(case.images[0]), max_background_red)
        first_mask, second_mask = (_first_channel(path) > 0 for path in case.mask_files)
        scores["field_of_view"].append(score_pixels(second_mask[is_inside], first_mask[is_inside]))
        scores["whole_image"].append(score_pixels(second_mask, first_mask))

    # The patients of CHASE_DB1 are children.
    children = [sample.patient_id for sample in samples]
    measurements = {"photographs": Measurement(len(samples))}
    for region, rows in scores.items():
        for metric, values in pd.DataFrame(rows).items():
            estimate = Bootstrap().mean(values, children)
            measurements[f"{region}.{metric}"] = Measurement.from_bootstrap(estimate, "children")
    return measurements


def field_of_view(red: Array, max_background_red: int) -> BoolArray:
    """Return where a photograph shows the retina, given its red channel (y, x).

    That is the largest region above `max_background_red`, with its holes filled.
    """
    regions, _ = ndimage.label(red > max_background_red)
    sizes = np.bincount(regions.ravel())
    largest = 1 + sizes[1:].argmax()  # label 0 is the background
    is_inside: BoolArray = ndimage.binary_fill_holes(regions == largest)
    return is_inside


def score_pixels(mask: BoolArray, reference: BoolArray) -> PixelScores:
    """Return the scores of a mask against a reference of the same shape."""
    num_true_positives = (mask & reference).sum()
    return PixelScores(
        sensitivity=num_true_positives / reference.sum(),
        specificity=(~mask & ~reference).sum() / (~reference).sum(),
        precision=num_true_positives / mask.sum(),
        f1=dice(mask, reference, if_empty=np.nan),
    )


def _first_channel(path: str) -> Array:
    """Return the first channel (y, x) of an image file. In a photograph, that is red."""
    values, _ = read_image(path)
    plane: Array = values[0, 0]
    return plane
