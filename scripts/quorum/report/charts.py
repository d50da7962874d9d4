"""The charts of the report, each made from plain numbers: bars, lines, dots, intervals."""

import math
import re
from urllib.parse import quote

import numpy as np

from quorum.report.svg import HEIGHT, MARGIN, WIDTH, Axes, Figure, draw, number
from quorum.report.tables import interval
from quorum.report.words import slug

ENDS = ("value", "low", "high")
# As many letters as fit beside a chart.
LABEL_LETTERS, FIRST_LETTERS = 24, 8
ROW_HEIGHT = 34  # of an interval


def shown(label: str) -> str:
    """Return a row's label, shortened in the middle to fit.

    The points of a sweep differ at the end. Of each setting, only the value is shown.
    """
    label = re.sub("~[^~=]+=", ", ", label)
    last = LABEL_LETTERS - FIRST_LETTERS - 1
    return label if len(label) <= LABEL_LETTERS else f"{label[:FIRST_LETTERS]}…{label[-last:]}"


def legend(labels: list) -> tuple:
    """Return places and words of a legend that wraps at the edge, and its height."""
    if len(labels) < 2:
        return [], 0
    left = x = MARGIN["left"]
    marks, y = [], 14
    for label in labels:
        width = 22 + 6.9 * len(label)
        if x + width > WIDTH and x > left:
            x, y = left, y + 17
        marks.append((x, y, label))
        x += width
    return marks, y + 3


def range_of(values, pad: float, default: float = 1.0) -> tuple:
    """Return the range of the finite values, wider by a share `pad` on both sides."""
    values = [value for value in values if np.isfinite(value)] or [0.0, 1.0]
    spare = pad * ((max(values) - min(values)) or default)
    return min(values) - spare, max(values) + spare


def histogram(name: str, title: str, values, *, label: str) -> Figure:
    """Return the distribution of scores in [0, 1], with a line at the mean.

    Missing values are left out, and counted in the alternative text.
    """
    values = np.asarray(values, dtype=float)
    present = values[np.isfinite(values)]
    counts, edges = np.histogram(present, bins=25, range=(0.0, 1.0))
    axes = Axes(0.0, 1.0, 0.0, 1.15 * max(int(counts.max()), 1))
    mean = float(present.mean()) if len(present) else None
    words = f"{len(present)} values, {len(values) - len(present)} missing"
    if len(present):
        words += f", mean {mean:.3f}, median {np.median(present):.3f}"
    bars = list(zip(edges[:-1], edges[1:], counts, strict=True))
    body = draw("histogram", axes, label, bars, mean)
    return Figure(name, title, f"Histogram of {label}: {words}.", body)


def scatter(
    name: str, title: str, points, *, x_label: str, y_label: str, is_square=False, levels=None
) -> Figure:
    """Return dots of (x, y, tooltip); y in [0, 1] unless `levels` are given.

    If `is_square`, x is in [0, 1] too, with a diagonal. `levels` are labels with their y, drawn as
    horizontal lines; the y axis then covers the data and these lines.
    """
    points, levels = [p for p in points if np.isfinite(p[:2]).all()], levels or {}
    high = 1.0 if is_square else 1.03 * max([p[0] for p in points], default=1.0)
    ends = range_of([*[p[1] for p in points], *levels.values()], 0.06) if levels else (0.0, 1.0)
    body = draw("scatter", Axes(0.0, high, *ends), x_label, y_label, points, is_square, levels)
    alt = f"{y_label} against {x_label} for {len(points)} nodules."
    return Figure(name, title, alt + "".join(f" {words}." for words in levels), body)


def lines(name: str, title: str, series: list, *, x_label: str, y_label: str, **limits) -> Figure:
    """Return labelled lines with dots and confidence bands.

    Each series is a dict of `label`, `x`, `y`, and for intervals `low` and `high` (equal lengths);
    `plain` True omits the dots. The limits `y_low` and `y_high` replace the data's range. With
    `is_log`, the x axis is logarithmic and has a tick at each x of the longest series; with
    `is_share`, fractions are shown in percent.
    """
    if limits.get("is_share"):
        series = [s | {key: [100 * v for v in s[key]] for key in (*ENDS[1:], "y") if key in s}
                  for s in series]  # fmt: skip
    ys = [v for s in series for k in ("y", "low", "high") for v in s.get(k, ())]
    low, high = range_of(ys, 0.06)
    xs = [v for s in series for v in s["x"]] or [0.0, 1.0]
    ends = min(xs), max(xs) if max(xs) > min(xs) else min(xs) + 1
    ticks = tuple(max((s["x"] for s in series), key=len)) if limits.get("is_log") else ()
    axes = Axes(*ends, limits.get("y_low", low), limits.get("y_high", high), x_ticks=ticks)
    words = "; ".join(
        f"{s['label']} from {number(float(s['y'][0]))} to {number(float(s['y'][-1]))}"
        for s in series
        if len(s["y"])
    )
    marks, shift = legend([s["label"] for s in series])
    placed = [place_line(axes, one) for one in series]
    body = draw("lines", axes, x_label, y_label, placed, marks, shift)
    alt = f"{y_label} against {x_label}: {words}."
    return Figure(name, title, alt, body, height=HEIGHT + shift)


def calibration(name: str, title: str, curves, x: str, y: str, **labels) -> Figure:
    """Return observed against expected fractions: the columns of each (label, table) in curves."""
    series = [{"label": key, "x": list(part[x]), "y": list(part[y])} for key, part in curves]
    ideal = {"label": "ideal", "x": [0.0, 1.0], "y": [0.0, 1.0], "plain": True}
    return lines(name, title, [*series, ideal], y_low=0.0, y_high=1.0, **labels)


def place_line(axes: Axes, one: dict) -> dict:
    """Return the places of a series' points and of its band's outline, and the dots' tooltips."""

    def places(key):
        pairs = zip(one["x"], one.get(key, ()), strict=False)
        return [(axes.x(x), axes.y(y)) for x, y in pairs if np.isfinite(y)]

    pairs = [(x, y) for x, y in zip(one["x"], one["y"], strict=True) if np.isfinite(y)]
    tips = [f"{one['label']}, {x:g}: {y:.3f}" for x, y in pairs if not one.get("plain")]
    return {"points": places("y"), "band": places("high") + places("low")[::-1], "tips": tips}


def mark(label: str, tone: int, value, low=None, high=None) -> dict:
    """Return a row for `intervals`; None values aren't drawn."""
    ends = (math.nan if number is None else float(number) for number in (value, low, high))
    return {"label": label, "tone": tone, **dict(zip(ENDS, ends, strict=True))}


def intervals(name: str, title: str, rows: list, *, x_label: str, at: dict | None = None):
    """Return one row per `mark`, with its value as a dot and its interval as a bar.

    `at` has labels with their values, drawn as vertical lines, for example a margin.
    """
    at = at or {}
    height = MARGIN["top"] + MARGIN["bottom"] + ROW_HEIGHT * max(len(rows), 1)
    ends = range_of([*(row[end] for row in rows for end in ENDS), *at.values()], 0.08, 0.1)
    rows = [
        {
            **row,
            "shown": shown(row["label"]),
            "words": f"{row['label']}: {interval(*(row[end] for end in ENDS))}",
            "has_value": np.isfinite(row["value"]),
            "has_ends": np.isfinite(row["low"] + row["high"]),
        }
        for row in rows
    ]
    left = 24 + 7.2 * max((len(row["shown"]) for row in rows), default=4)
    axes = Axes(*ends, 0, 1, height=height, left=min(left, 210))
    alt = f"{x_label}: {'; '.join(row['words'] for row in rows)}."
    return Figure(name, title, alt, draw("intervals", axes, x_label, rows, at), height=height)


def bars(name: str, title: str, rows: list) -> Figure:
    """Return one bar per (label, value, text), with labels to the left and text to the right."""
    left, width = 20 + 6.6 * max((len(label) for label, *_ in rows), default=0), 640.0
    scale = (width - left - 170) / (max((value for _, value, _ in rows), default=0) or 1.0)
    body = draw("bars", left, [(label, max(scale * v, 1.0), words) for label, v, words in rows])
    alt = "; ".join(f"{label}: {words}" for label, _, words in rows)
    return Figure(name, title, alt, body, width, 12 + 21 * max(len(rows), 1))


def matrix(name: str, title: str, counts: list, *, experiment: str) -> Figure:
    """Return a confusion matrix: true classes as rows, predicted ones as columns.

    `counts` has rows with class_true, class_called and num_scores. Each field shows its share of
    the row and its number, and links to its images.
    """
    found = {(row["class_true"], row["class_called"]): row["num_scores"] for row in counts}
    classes = sorted({one for pair in found for one in pair}, key=place_of)
    letters = 7.0 * max(len(shown(one)) for one in classes)
    left, width = 24 + letters, min(max((WIDTH - 34 - letters) / len(classes), 40.0), 130.0)
    slope = 0.6 * letters * (letters > width)
    top, height = 40 + slope, min(width, 54.0)
    rows = []
    for true in classes:
        total, fields = sum(found.get((true, called), 0) for called in classes), []
        for called in classes:
            count = found.get((true, called), 0)
            search = f"true={slug(true)} called_{slug(experiment)}={slug(called)}"
            fields.append({
                "count": count, "share": count / (total or 1), "search": quote(search),
                "words": f"{true}, predicted as {called}: {count} of {total}",
                "tone": f"c{int(true != called)}",
            })  # fmt: skip
        rows.append((shown(true), fields))
    num_right = sum(found.get((one, one), 0) for one in classes)
    alt = f"{num_right} of {sum(found.values())} answers of {experiment} are right."
    size = left + width * len(classes) + slope + 4, top + height * len(classes) + 4
    body = draw("matrix", left, top, width, height, bool(slope), rows)
    return Figure(name, title, alt, body, *size)


def place_of(name: str) -> tuple:
    """Return the sorting key of a class: numbers by value, `not X` last."""
    return name.startswith("not "), len(name) * name.isdigit(), name
