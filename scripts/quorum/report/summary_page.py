"""The one-page summary, drawn with matplotlib."""

import textwrap
from collections.abc import Sequence
from dataclasses import dataclass

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from quorum import __version__
from quorum.agreement.consensus import dice
from quorum.config.types import Consensus
from quorum.core.arrays import Array, BoolArray
from quorum.pages.formatting import Record
from quorum.pages.pictures import WINDOW_HU
from quorum.prediction.prediction_files import Predictions
from quorum.report.cards import card_templates, format_mean
from quorum.report.facts import ExperimentFacts, StudyFacts
from quorum.report.summary import estimate_in
from quorum.samples.shards import SampleSet

_A4_INCH = (8.27, 11.69)
_QUANTILES = (0.1, 0.5, 0.9)
_READER_COLOR = "#1b7f5c"
_NETWORK_COLOR = "#c8501e"
_BASELINE_COLOR = "#666666"
_WARNING_COLOR = "#b00020"
_LETTERS_PER_LINE = 118
# Shares of the page's width or height.
_LEFT = 0.08
_LINE_HEIGHT = 0.0135
_PARAGRAPH_GAP = 0.006


@dataclass(frozen=True)
class Example:
    """A nodule's Dice, and its slice (y, x) with the largest area of the consensus."""

    sample_id: str
    dice: float
    image_hu: Array
    consensus: BoolArray
    prediction: BoolArray


def pick_examples(run: Predictions, cubes: SampleSet, consensus: Consensus) -> list[Example]:
    """Return a run's nodules at the 10th, 50th and 90th percentile of the Dice with the consensus.

    Each is shown in the slice where its consensus is largest. Only voxels with image data count,
    and nodules whose consensus has none are left out.

    Raises:
        InputError: If the run is of other samples.
    """
    examples = []
    for sample_id, index in zip(run.sample_id, run.indices_in(cubes), strict=True):
        is_covered = cubes.coverage(index) > 0
        reference = cubes.consensus(index, consensus)[0] & is_covered
        prediction = run.masks(sample_id, run.central)[0] & is_covered
        if reference.any():
            z = int(reference.sum(axis=(1, 2)).argmax())
            image = cubes.image(index)[0, z]
            score = dice(reference, prediction)
            examples.append(Example(sample_id, score, image, reference[z], prediction[z]))
    if not examples:
        return []
    examples.sort(key=lambda example: example.dice)
    return [examples[round(quantile * (len(examples) - 1))] for quantile in _QUANTILES]


def draw_page(facts: StudyFacts, examples: Sequence[Example]) -> Figure:
    """Return the one-page summary as an A4 figure: text, two charts, and the `examples`.

    The examples are the result of `pick_examples`.
    """
    figure = Figure(figsize=_A4_INCH)
    text_bottom = _write_text(figure, facts)
    grid = figure.add_gridspec(
        nrows=3,
        ncols=len(_QUANTILES),
        left=2 * _LEFT,
        right=0.94,
        bottom=0.06,
        top=text_bottom - 0.035,
        hspace=0.35,
        wspace=0.1,
        height_ratios=[max(1, 0.3 * len(facts.experiments)), 1, 1.2],
    )
    _draw_experiments(figure.add_subplot(grid[0, :]), facts.experiments)
    _draw_diameters(figure.add_subplot(grid[1, :]), facts)
    for column, example in enumerate(examples):
        _draw_example(figure.add_subplot(grid[2, column]), example, _QUANTILES[column])
    if examples:
        figure.text(2 * _LEFT, 0.035, "Green: consensus of the readers. Orange: model.", fontsize=8)
    figure.text(0.94, 0.02, f"Quorum {__version__}, {facts.images_label}", fontsize=7, ha="right")
    return figure


def _write_text(figure: Figure, facts: StudyFacts) -> float:
    """Write the title and the paragraphs; return where they end, as a share of page height."""
    figure.text(_LEFT, 0.955, "How close does a model come to a radiologist?", fontsize=15)
    if warning := facts.data_label.warning:
        figure.text(_LEFT, 0.932, warning, fontsize=10, color=_WARNING_COLOR, weight="bold")
    top = 0.912
    text = card_templates().get_template("summary.txt.j2").render(facts=facts)
    for paragraph in text.splitlines():
        lines = textwrap.wrap(paragraph, _LETTERS_PER_LINE)
        figure.text(_LEFT, top, "\n".join(lines), fontsize=8, va="top")
        top -= _LINE_HEIGHT * len(lines) + _PARAGRAPH_GAP
    return top


def _draw_experiments(axes: Axes, experiments: Sequence[ExperimentFacts]) -> None:
    """Draw the mean Dice of each model and of a left-out reader, both with the other readers."""
    # One row per experiment, from the top down: the model a little above y, the reader below.
    for y, experiment in enumerate(experiments):
        model = experiment.dice_with_others
        reader = experiment.reader_dice
        _draw_mean(
            axes, model, y - 0.14, _NETWORK_COLOR if experiment.is_network else _BASELINE_COLOR
        )
        _draw_mean(axes, reader, y + 0.14, _READER_COLOR)
        label = f"{format_mean(model)}\nradiologist {format_mean(reader)}"
        axes.text(0.01, y, label, va="center", fontsize=7)
    title = "Dice with the other readers (95 % CI); green: a radiologist"
    axes.set_title(title, fontsize=8, loc="left")
    axes.set(xlim=(0, 1), ylim=(len(experiments) - 0.4, -0.6))
    axes.set_yticks(
        range(len(experiments)), [experiment.name for experiment in experiments], fontsize=8
    )


def _draw_mean(axes: Axes, row: Record | None, y: float, color: str) -> None:
    if row is not None:
        mean = estimate_in(row)
        axes.plot([mean.low, mean.high], [y, y], color=color, linewidth=2)
        axes.plot(mean.value, y, "o", color=color, markersize=4)


def _draw_diameters(axes: Axes, facts: StudyFacts) -> None:
    """Draw the main experiment's Dice with its interval, for each range of diameters."""
    groups = [row for row in facts.subgroups if row["characteristic"] == "diameter_mm"]
    for x, mean in enumerate(map(estimate_in, groups)):
        axes.plot([x, x], [mean.low, mean.high], color=_NETWORK_COLOR, linewidth=2)
        axes.plot(x, mean.value, "o", color=_NETWORK_COLOR, markersize=4)
    labels = [f"{row['level']}\nn = {row['num_nodules']}" for row in groups]
    axes.set_xticks(range(len(groups)), labels, fontsize=7)
    axes.set_ylim(0, 1)
    title = f"{facts.main_name}: Dice with the consensus by diameter, mm"
    axes.set_title(title, fontsize=8, loc="left")


def _draw_example(axes: Axes, example: Example, quantile: float) -> None:
    axes.imshow(example.image_hu, cmap="gray", vmin=WINDOW_HU[0], vmax=WINDOW_HU[1])
    for mask, color in ((example.consensus, _READER_COLOR), (example.prediction, _NETWORK_COLOR)):
        if mask.any():
            axes.contour(mask, [0.5], colors=color, linewidths=1.2)
    rank = f"Dice {example.dice:.2f}, {quantile:.0%} of nodules score lower"
    axes.set_title(f"{rank}\n{example.sample_id}", fontsize=7)
    axes.set_axis_off()
