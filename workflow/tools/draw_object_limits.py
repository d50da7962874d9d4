"""Draw docs/images/object_limits.png: what is left of objects as borders and cores."""

from pathlib import Path

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from quorum.images.cores import paint_instances
from quorum.images.geometry import Geometry
from quorum.images.instances import Instance
from quorum.images.legend import Legend, ObjectKind, Structure
from quorum.images.mask import Mask
from quorum.inference.description import CoreRule, SegmenterDescription
from quorum.inference.watershed import Foreground

_SHAPE = (1, 160, 200)
_COLORS = ("#4cc2ff", "#ff9f45", "#5fd97a", "#e58af0", "#ffe83d")
_BACKGROUND = "#14181d"
_CORE = 2


def draw_object_limits(path: Path) -> None:
    """Draw some objects as they were marked, above what a perfect network would return."""
    examples: dict[str, tuple[ObjectKind, list[Mask]]] = {
        "touching": ("instances", [_ellipse(60, 65, 38, 42), _ellipse(100, 130, 42, 40)]),
        "nested": ("instances", [_ellipse(80, 100, 65, 85), _ellipse(80, 100, 32, 40)]),
        "crossing": ("instances", [_ellipse(80, 100, 14, 85), _ellipse(80, 100, 68, 14)]),
        "overlapping boxes": ("boxes", [_box(20, 110, 25, 125), _box(40, 130, 55, 155)]),
    }
    figure = Figure(figsize=(9, 4), dpi=110, facecolor=_BACKGROUND, layout="constrained")
    panels = figure.subplots(2, len(examples))
    for (above, below), (title, (kind, masks)) in zip(panels.T, examples.items(), strict=True):
        above.set_title(title, color="white")
        _show(above, masks)
        _show(below, _encode_and_decode(masks, kind))
    panels[0, 0].set_ylabel("marked", color="white")
    panels[1, 0].set_ylabel("returned", color="white")
    figure.savefig(path)


def _encode_and_decode(masks: list[Mask], kind: ObjectKind) -> list[Mask]:
    legend = Legend(structures=(Structure("object", is_lesion=True),), object_kind=kind)
    instances = [Instance(mask, "object") for mask in masks]
    labels = paint_instances(instances, legend, Geometry.regular(_SHAPE, (1, 1, 1))).values
    model = SegmenterDescription(
        name="perfect",
        num_runs=1,
        legend=legend,
        num_channels=1,
        image_unit="",
        spacing_zyx_mm=(1, 1, 1),
        crop_vox=_SHAPE,
        clinical={},
        structures=("object",),
        thresholds=None,
        largest_component=(),
    )
    inside = Mask.of(labels > 0)
    core = (labels[inside.box] == _CORE).astype(float)
    foreground = Foreground(model, _SHAPE, scale=1)
    foreground.add(0, inside, np.ones_like(core), core)
    return [each.mask for each in foreground.split(CoreRule(min_probability=0.5, min_size_vox=10))]


def _ellipse(y: int, x: int, radius_y: int, radius_x: int) -> Mask:
    _, rows, columns = np.indices(_SHAPE)
    return Mask.of(np.hypot((rows - y) / radius_y, (columns - x) / radius_x) < 1)


def _box(top: int, bottom: int, left: int, right: int) -> Mask:
    return Mask.filled(_SHAPE, (slice(0, 1), slice(top, bottom), slice(left, right)))


def _show(axes: Axes, masks: list[Mask]) -> None:
    axes.set(facecolor=_BACKGROUND, aspect=1, xticks=[], yticks=[])
    for mask, color in zip(masks, _COLORS, strict=False):
        plane = mask.to_array()[0]
        axes.contourf(plane, levels=[0.5, 1], colors=[color], alpha=0.35)
        axes.contour(plane, levels=[0.5], colors=[color], linewidths=1.5)
