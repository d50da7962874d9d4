"""Rows of pictures of real nodules, and of those that were generated in their place."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import pandas as pd
from markupsafe import Markup

from quorum.images.shareable import shareable
from quorum.pages.pictures import GAP_GREY, mosaic, stored_images
from quorum.pages.pixels import ShareablePixels
from quorum.results.report.inputs import ReportInputs
from quorum_generation.tasks.generation import GENERATED, REAL

_NUM_SHOWN = 16
_CAPTIONS = {REAL: "real, in the same places", GENERATED: "generated, not a patient"}


class Strip(NamedTuple):
    """A row of nodules."""

    title: str
    picture: Markup


def shown_nodules(nodules: pd.DataFrame) -> dict[str, pd.DataFrame]:
    """Return the first of an experiment's rows of `generated_nodules`, by their subject."""
    sample_ids = nodules.loc[nodules["subject"] == REAL, "sample_id"].head(_NUM_SHOWN)
    return {
        subject: nodules[nodules["subject"] == subject].set_index("sample_id").loc[sample_ids]
        for subject in _CAPTIONS
    }


def pictures_by_caption(shown: Mapping[str, pd.DataFrame]) -> dict[str, list[ShareablePixels]]:
    """Return the middle slices of `shown_nodules`, in grey values from 0 to 255."""
    return {
        caption: [shareable(255 * image) for image in stored_images(shown[subject], "pixels")]
        for subject, caption in _CAPTIONS.items()
    }


def draw_strips(
    inputs: ReportInputs, experiment: str, images: Mapping[str, Sequence[ShareablePixels]]
) -> list[Strip]:
    """Return a strip for each caption's images."""
    strips = []
    for caption, row_images in images.items():
        title = inputs.picture_title(f"{inputs.terms.title_of(experiment)}: {caption}")
        strips.append(Strip(title, mosaic(row_images, title, zoom=2, frame_grey=GAP_GREY)))
    return strips
