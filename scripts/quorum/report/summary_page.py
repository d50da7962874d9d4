"""The one-page summary, drawn with matplotlib."""

import logging
import textwrap

import matplotlib
from matplotlib.figure import Figure

from quorum import __version__
from quorum.core.errors import InputError
from quorum.report.cards import environment, mean_words
from quorum.report.pictures import WINDOW_HU
from quorum.samples.consensus import dice

A4_INCH = (8.27, 11.69)
SHARES = (0.1, 0.5, 0.9)
READER, MODEL, BASELINE = "#1b7f5c", "#c8501e", "#666666"
# Keep text as text in the PDF.
matplotlib.rcParams["pdf.fonttype"] = 42
# fontTools logs every table of a font that it subsets.
logging.getLogger("fontTools").setLevel(logging.WARNING)


def pick_nodules(facts: dict, cubes, runs) -> list:
    """Return the last network's nodules at three percentiles of its Dice, as slices to draw.

    Each is a dict of sample_id, dice, image (y, x) [HU], consensus and model: bool (y, x), in the
    slice with the largest consensus area. There are none without a network, or without a consensus.
    """
    if facts["network"] is None:
        return []
    name, consensus, found = facts["network"]["name"], facts["settings"]["consensus"], []
    own = next((run for run in runs if run.experiment == name), None)
    if own is None:
        what = f"the predictions of {name} are missing"
        raise InputError(what, "those of every run", "run the rule predict_samples again")
    for nodule, k in zip(own.sample_id, own.indices_in(cubes), strict=True):
        covered, (model,) = cubes.coverage(k) > 0, own.masks(nodule, own.central)
        reference, model = cubes.consensus(k, consensus)[0] & covered, model & covered
        if reference.any():
            z = int(reference.sum(axis=(1, 2)).argmax())
            shown = {"image": cubes.image(k)[0, z], "consensus": reference[z], "model": model[z]}
            found.append({"sample_id": nodule, "dice": dice(reference, model), **shown})
    found.sort(key=lambda one: one["dice"])
    return [found[round(share * (len(found) - 1))] for share in SHARES] if found else []


def draw_mean(axes, row: dict | None, place: float, tone: str, *, is_upright: bool = False):
    """Draw a mean as a dot and its interval as a line."""
    if row is not None and row["value"] is not None:
        ends = [row["value"] if row[key] is None else row[key] for key in ("low", "high")]
        line, dot = (ends, [place, place]), ([row["value"]], [place])
        axes.plot(*(line[::-1] if is_upright else line), color=tone, linewidth=2)
        axes.plot(*(dot[::-1] if is_upright else dot), "o", color=tone, markersize=4)


def draw_dice(axes, experiments: list):
    """Draw each model and the left-out radiologist, both compared with the other readers."""
    for place, one in enumerate(experiments):
        tone = MODEL if one["method"] == "network" else BASELINE
        draw_mean(axes, one["beside"], place - 0.14, tone)
        draw_mean(axes, one["reader"], place + 0.14, READER)
        words = f"{mean_words(one['beside'])}\nradiologist {mean_words(one['reader'])}"
        axes.annotate(words, (0.01, place), xycoords=("axes fraction", "data"),
                      va="center", fontsize=7)  # fmt: skip
    axes.set_title("Dice with the other readers (95 % CI); green: a radiologist", fontsize=8,
                   loc="left")  # fmt: skip
    names = [one["name"] for one in experiments]
    axes.set(ylim=(len(names) - 0.4, -0.6), xlim=(0, 1))
    axes.set_yticks(range(len(names)), names, fontsize=8)


def draw_groups(axes, facts: dict):
    """Draw the last network's Dice by diameter."""
    groups = [row for row in facts["groups"] if row["characteristic"] == "diameter_mm"]
    for place, row in enumerate(groups):
        draw_mean(axes, row, place, MODEL, is_upright=True)
    labels = [f"{row['level']}\nn = {row['num_nodules']}" for row in groups]
    axes.set_xticks(range(len(groups)), labels, fontsize=7)
    axes.set_ylim(0, 1)
    title = f"{facts['title']}: Dice with the consensus by diameter, mm"
    axes.set_title(title, fontsize=8, loc="left")


def draw_example(axes, example: dict, share: float):
    """Draw a slice with both outlines."""
    axes.imshow(example["image"], cmap="gray", vmin=WINDOW_HU[0], vmax=WINDOW_HU[1])
    for name, tone in (("consensus", READER), ("model", MODEL)):
        if example[name].any():
            axes.contour(example[name], [0.5], colors=tone, linewidths=1.2)
    words = f"Dice {example['dice']:.2f}, {share:.0%} of nodules score lower"
    axes.set_title(f"{words}\n{example['sample_id']}", fontsize=7)
    axes.set_axis_off()


def draw_page(facts: dict, examples: list) -> Figure:
    """Return the page, with the examples of `pick_nodules`."""
    figure = Figure(figsize=A4_INCH)
    figure.text(0.08, 0.955, "How close does a model come to a radiologist?", fontsize=15)
    if facts["is_phantom"]:
        words = facts["mark"].strip("* ")
        figure.text(0.08, 0.932, words, fontsize=10, color="#b00020", weight="bold")
    top = 0.912
    for line in environment().get_template("summary.txt.j2").render(facts).splitlines():
        wrapped = textwrap.fill(line, 118)
        figure.text(0.08, top, wrapped, fontsize=8, va="top")
        top -= 0.0135 * (wrapped.count("\n") + 1) + 0.006
    grid = figure.add_gridspec(
        3, 3, left=0.16, right=0.94, bottom=0.06, top=top - 0.035, hspace=0.35, wspace=0.1,
        height_ratios=[max(1, 0.3 * len(facts["experiments"])), 1, 1.2],
    )  # fmt: skip
    draw_dice(figure.add_subplot(grid[0, :]), facts["experiments"])
    draw_groups(figure.add_subplot(grid[1, :]), facts)
    for place, example in enumerate(examples):
        draw_example(figure.add_subplot(grid[2, place]), example, SHARES[place])
    words = "Green: consensus of the readers. Orange: model." if examples else ""
    figure.text(0.16, 0.035, words, fontsize=8)
    figure.text(0.94, 0.02, f"Quorum {__version__}, {facts['kind_words']}", fontsize=7, ha="right")
    return figure
