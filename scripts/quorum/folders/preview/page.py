"""Arrange a folder's description, its structures and its cases on one page."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
from markupsafe import Markup

from quorum.core.errors import Dropped, InputError
from quorum.core.logs import progress
from quorum.folders.cases import FolderCase
from quorum.folders.described import FolderDescription
from quorum.folders.names import shared_folders
from quorum.folders.preview.outliers import MaskStatistics, StatisticsByStructure
from quorum.folders.preview.planes import contour_colors, draw_case, has_own_colors
from quorum.folders.summary import list_facts
from quorum.pages.templating import index_template, read_style

_TEMPLATES = Path(__file__).parent / "templates"
_MM3_PER_ML = 1000


class _StructureRow(NamedTuple):
    name: str
    num_present: int
    num_empty: int
    num_unlabelled: int
    num_objects: int
    sizes: list[str]
    """The smallest, the median and the largest."""


class _ShownCase(NamedTuple):
    title: str
    remarks: Sequence[str]
    pictures: Sequence[Markup]


def render_page(
    description: FolderDescription,
    statistics_of: StatisticsByStructure,
    outliers: Mapping[str, Sequence[str]],
    max_cases: int,
) -> str:
    """Return the page as HTML, showing `max_cases` unusual cases and as many ordinary ones."""
    cases = {case.name: case for case in description.cases}
    ordinary = [name for name in cases if name not in outliers]
    evenly_spread = np.linspace(0, len(ordinary) - 1, min(max_cases, len(ordinary))).astype(int)
    unusual = list(outliers)

    def show(names: Sequence[str]) -> list[_ShownCase]:
        return [
            _show(cases[name], outliers.get(name, ()), description.root)
            for name in progress(names, "pictures")
        ]

    is_3d = any(1 not in survey.shape_vox for survey in description.surveys.values())
    unit = "voxels" if is_3d else "pixels"
    if description.has_spacing:
        unit = "ml" if is_3d else "mm²"
    kind = description.legend.object_kind
    if kind == "boxes":
        unit = "mm" if description.has_spacing else unit
    template = index_template(_TEMPLATES)
    return template.render(
        style=read_style() + read_style("gallery.css"),
        name=description.root.resolve().name,
        description=description,
        facts=list_facts(description),
        structures=[
            _row(name, by_case, len(cases), unit) for name, by_case in statistics_of.items()
        ],
        unit=unit,
        is_3d=is_3d,
        kind=kind,
        colors={}
        if has_own_colors(description.legend) and len(description.readers) == 1
        else contour_colors(description.legend),
        unusual_cases=show(unusual[:max_cases]),
        more_unusual_cases=[(_title(cases[name]), outliers[name]) for name in unusual[max_cases:]],
        ordinary_cases=show([ordinary[index] for index in evenly_spread]),
        num_ordinary=len(ordinary),
    )


def _row(
    name: str, by_case: Mapping[str, MaskStatistics], num_cases: int, unit: str
) -> _StructureRow:
    divisor = _MM3_PER_ML if unit == "ml" else 1
    sizes = [mask.size for mask in by_case.values() if mask.size]
    object_sizes = [size for mask in by_case.values() for size in mask.object_sizes]
    texts = ["–"] * 3
    if sizes:
        quantiles = np.percentile(object_sizes or sizes, [0, 50, 100]) / divisor
        texts = [f"{size:,.0f}" if size >= 100 else f"{size:.3g}" for size in quantiles]
    return _StructureRow(
        name,
        len(sizes),
        len(by_case) - len(sizes),
        num_cases - len(by_case),
        len(object_sizes),
        texts,
    )


def _show(case: FolderCase, remarks: Sequence[str], root: Path) -> _ShownCase:
    try:
        return _ShownCase(_title(case), remarks, draw_case(case, root))
    except (Dropped, InputError) as error:
        return _ShownCase(_title(case), [*remarks, str(error)], [])


def _title(case: FolderCase) -> str:
    # A series' UID would tell nobody where to look.
    folder = Path(*shared_folders(slices[0] for slices in case.series_files))
    name = f"{case.patient}, {folder}" if case.is_series else case.name
    return f"{name} ({case.category})" if case.category else name
