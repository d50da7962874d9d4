"""What a study's report and the page of `quorum evaluate` show of the scores by lesion."""

import math
from dataclasses import replace

import numpy as np
import pandas as pd

from quorum.agreement.lesion_scores.summary import LesionScores, count_errors
from quorum.metrics.scale import length_factor
from quorum.pages import charts
from quorum.pages.figures import RenderedChart
from quorum.pages.formatting import format_count, format_number

_RULES = {
    None: (
        "A lesion is found if the prediction covers a tenth of it, and isn’t over ten times the "
        "size of what it covers. A predicted lesion is a false positive if less than a tenth of it "
        "is marked by any reader. A diameter is that of a ball of the lesion’s volume, or in 2D of "
        "a disc."
    ),
    "instances": (
        "Objects are matched one to one within their class, at an IoU above {iou:g}. The panoptic "
        "quality is F1 times the matches’ mean IoU. A diameter is that of a ball or disc of "
        "the same size."
    ),
    "boxes": (
        "Boxes are matched one to one within their class, the most confident first. An object is "
        "found at an IoU of at least {iou:g}, also in the FROC curve. AP50 is the average "
        "precision at an IoU of 0.5, and AP its mean from 0.5 to 0.95, as in COCO. In 3D, AP10 is "
        "that at 0.1. The FROC score is the mean sensitivity at ⅛, ¼, ½, 1, 2, 4 and 8 false "
        "positives per image. These include the dropped boxes. A diameter is that of a ball or "
        "disc as large as the box."
    ),
}
_COMMON_RULES = (
    "The FROC curve varies the confidence that a prediction needs. The error of the count is the "
    "model’s number of {noun}s in an image minus the reference’s, averaged over the images."
)

_NOT_COUNTED = {
    "num_of_minority": "{noun}s that only a minority of the readers marked",
    "num_specks": "specks in the reference",
    "num_predicted_specks": "predicted specks",
    "num_disputed": "predictions on a minority’s {noun}s or on specks",
    "num_ignored": "predictions on ignored voxels",
}
# Larger errors of the count share a bar. Among instances or boxes they are common, and get dots.
_MAX_COUNT_ERROR = 5


def describe_rules(scores: LesionScores) -> str:
    """Return how the scores are made, for the reader of a page."""
    iou = scores.min_iou if scores.kind else None
    rules = [_RULES[scores.kind], *describe_pooling(scores), _COMMON_RULES]
    return " ".join(rules).format(iou=iou, noun=scores.noun)


def describe_pooling(scores: LesionScores) -> list[str]:
    """Return a sentence on what the scores of instances or boxes are taken over; else nothing."""
    if scores.kind is None:
        return []
    names = "The APs and the FROC score" if scores.kind == "boxes" else "Panoptic quality and F1"
    text = f"{names} pool the objects of all images"
    if scores.counts["structure"].nunique() > 1:
        text += ", and are then averaged over the classes"
    return [f"{text}."]


def describe_counts(
    num_found: float, num_lesions: float, num_false: float, noun: str = "lesion"
) -> str:
    """Return a phrase such as `9 of 12 lesions found, with 1 false positive`."""
    lesions = format_count(num_lesions, noun)
    false_positives = format_count(num_false, "false positive")
    return f"{num_found:,.0f} of {lesions} found, with {false_positives}"


def describe_scores(scores: LesionScores, structure: str) -> str:
    """Return the counts in words, after the structure's name if one is given."""
    images = scores.images
    totals = images.filter(like="num_").sum() / scores.num_seeds
    num_found, num_true, num_false = totals[["num_found", "num_lesions", "num_false_positives"]]
    num_images = format_count(images["sample_id"].nunique(), "image")
    text = f"{describe_counts(num_found, num_true, num_false, scores.noun)} in {num_images}"
    if scores.num_seeds > 1:
        text += f", on average over {scores.num_seeds} seeds"
    if parts := [
        f"{what.format(noun=scores.noun)} ({totals[key]:,.0f})"
        for key, what in _NOT_COUNTED.items()
        if totals[key]
    ]:
        text += f". Not counted as misses or false positives: {'; '.join(parts)}"
    return f"{structure}: {text}." if structure else f"{text}."


def draw_charts(scores: LesionScores, name: str, structure: str, unit: str) -> list[RenderedChart]:
    """Return the FROC curve, the sensitivity by size, and the error of the count.

    Args:
        scores: Those of one model.
        name: What the figures' names start with.
        structure: What their titles end with; may be empty.
        unit: That of lengths, such as `mm`.
    """
    figures = []
    if scores.images["num_lesions"].any():
        figures += [_draw_froc(scores, f"{name}-froc"), _draw_sizes(scores, f"{name}-sizes", unit)]
    figures.append(_draw_count_errors(scores, f"{name}-count"))
    suffix = f": {structure}" if structure else ""
    return [replace(figure, title=figure.title + suffix) for figure in figures]


def _draw_sizes(scores: LesionScores, name: str, unit: str) -> RenderedChart:
    factor = length_factor(unit)
    rows = [
        charts.IntervalRow(
            f"{_size_range(*np.multiply(ends, factor))} {unit} (n = {share.num_samples:,})",
            share.scaled(100),
        )
        for ends, share in scores.by_size().items()
    ]
    return charts.intervals(
        name,
        "Sensitivity by diameter",
        rows,
        x_label=f"{scores.noun}s found, %",
        includes_zero=True,
    )


def _draw_froc(scores: LesionScores, name: str) -> RenderedChart:
    lines = []
    if (curve := scores.curve()) is not None:
        line = charts.Line(
            "the model, at any confidence",
            x=curve["false_positives_per_scan"],
            y=curve["sensitivity"],
            low=curve["low"],
            high=curve["high"],
            has_dots=False,
        )
        lines.append(line)
    means = scores.images.filter(like="num_").mean()
    rate, sensitivity = means["num_false_positives"], means["num_found"] / means["num_lesions"]
    label = "the objects that it keeps" if scores.kind else "the model’s masks"
    lines.append(charts.Line(label, [rate], [sensitivity]))
    for reader, sensitivity, rate in scores.beside_readers().itertuples(index=False):
        label = (
            "the model against all but one" if pd.isna(reader) else f"{reader} against the others"
        )
        lines.append(charts.Line(label, [rate], [sensitivity]))
    return charts.lines(
        name,
        "FROC curve" if curve is not None else "No FROC curve: the lesions have no confidences",
        lines,
        x_label="false positives per image",
        y_label=f"{scores.noun}s found, %",
        y_range=(0, 102),
        is_percent=True,
    )


def _draw_count_errors(scores: LesionScores, name: str) -> RenderedChart:
    images = scores.images
    errors = count_errors(images)
    title = f"Error of the count of {scores.noun}s"
    if scores.kind and errors.abs().max() > _MAX_COUNT_ERROR:
        return charts.scatter(
            name,
            title,
            map(charts.Point, images["num_lesions"], errors, images["sample_id"]),
            x_label="objects in an image’s reference",
            y_label="error of the count",
            levels={"the right number": 0},
        )
    counts = errors.clip(-_MAX_COUNT_ERROR, _MAX_COUNT_ERROR).value_counts() / scores.num_seeds
    bars = []
    for error in range(min(*counts.index, -1), max(*counts.index, 1) + 1):
        amount = f"{abs(error)} or more" if abs(error) == _MAX_COUNT_ERROR else str(abs(error))
        label = f"{amount} too {'few' if error < 0 else 'many'}" if error else "the right number"
        count = counts.get(error, 0)
        text = (
            format_count(count, "image") if count % 1 == 0 else f"{format_number(count, 1)} images"
        )
        bars.append(charts.Bar(label, count, text))
    return charts.bars(name, title, bars)


def _size_range(low: float, high: float) -> str:
    if math.isinf(high):
        return f"from {low:g}"
    return f"{low:g} to {high:g}" if low else f"below {high:g}"
