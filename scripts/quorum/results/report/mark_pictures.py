"""A picture of a lesion in which every reader's contour can be seen."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from quorum.agreement.voting import reader_indices
from quorum.images.mask import Mask
from quorum.pages.pictures import ContourPath, Picture, choose_view, contour_path, join_planes
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sample_pictures import reader_color_class, sample_display, shown_slices


def draw_marks(inputs: ReportInputs, index: int) -> Picture:
    """Return three planes through a cube, with the contours of its readers alone."""
    samples = inputs.require_samples()
    labels = samples.label_map(index)
    marks = {
        reader: labels.mask(0, reader) for reader in reader_indices(samples.reader_bits[index])
    }
    positions = slices_through_all(list(marks.values()))
    view = choose_view(labels.values > 0, positions, samples.spacing_zyx_mm)
    slices = shown_slices(samples, index, view)
    view = replace(view, bars=[image.bars[0] for image in slices])
    marked = Mask.of(labels.values[positions[0]][None] > 0)
    display = sample_display(samples, slices[0].values, [marked])
    levels = [image.map(lambda values: display.levels(values)[0]) for image in slices]
    return Picture(
        title=inputs.picture_title(str(samples.sample_id[index])),
        pixels=join_planes(levels, samples.coverage(index), view),
        contours=[
            ContourPath(
                reader_color_class(reader),
                samples.legend.reader_name(reader),
                contour_path(mark.to_array(), view),
            )
            for reader, mark in marks.items()
        ],
        view=view,
        note=display.label,
    )


def slices_through_all(marks: Sequence[Mask]) -> list[int]:
    """Return a slice along z, y and x, which together cut as many of some marks as they can.

    Each cuts the most marks that the earlier ones miss, then the most of all marks, and then as
    much of each as possible.
    """
    is_seen = np.zeros(len(marks), bool)
    positions = []
    for axis in range(3):
        areas = np.array([mark.to_array().sum(axis=tuple({0, 1, 2} - {axis})) for mark in marks])
        shares = np.sqrt(areas / areas.max(axis=1, keepdims=True).clip(min=1))
        is_cut = areas > 0
        # The last key decides first.
        best = np.lexsort([shares.sum(axis=0), is_cut.sum(axis=0), is_cut[~is_seen].sum(axis=0)])[
            -1
        ]
        is_seen |= is_cut[:, best]
        positions.append(int(best))
    return positions
