"""Arrange a folder's description, its structures and its cases on one page."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
from markupsafe import Markup

from quorum.core.errors import Dropped, InputError
from quorum.core.logs import progress
from quorum.folders.cases import Case
from quorum.folders.description import FolderDescription
from quorum.folders.preview.oddities import Drawing, Drawings
from quorum.folders.preview.planes import contour_colors, draw_case
from quorum.folders.summary import list_facts
from quorum.pages.templating import open_templates, read_style

_TEMPLATES = Path(__file__).parent / "templates"
_MM3_PER_ML = 1000


class _StructureRow(NamedTuple):
    name: str
    num_present: int
    num_empty: int
    num_not_drawn: int
    sizes: list[str]
    """The smallest, the median and the largest."""


class _ShownCase(NamedTuple):
    title: str
    remarks: Sequence[str]
    pictures: Sequence[Markup]


def render_page(
    description: FolderDescription,
    drawings: Drawings,
    oddities: Mapping[str, Sequence[str]],
    max_cases: int,
) -> str:
    """Return the page as HTML, with pictures of `max_cases` odd cases and as many ordinary ones."""
    cases = {case.name: case for case in description.cases}
    ordinary = [name for name in cases if name not in oddities]
    evenly_spread = np.linspace(0, len(ordinary) - 1, min(max_cases, len(ordinary))).astype(int)
    odd = list(oddities)

    def show(names: Sequence[str]) -> list[_ShownCase]:
        return [
            _show(cases[name], oddities.get(name, ()), description.root)
            for name in progress(names, "pictures")
        ]

    is_3d = any(1 not in survey.shape_vox for survey in description.surveys.values())
    unit = "voxels" if is_3d else "pixels"
    if description.has_spacing:
        unit = "ml" if is_3d else "mm²"
    template = open_templates(_TEMPLATES, is_html=True).get_template("index.html.j2")
    return template.render(
        style=read_style() + read_style("gallery.css"),
        name=description.root.resolve().name,
        description=description,
        facts=list_facts(description),
        structures=[_row(name, drawn, len(cases), unit) for name, drawn in drawings.items()],
        unit=unit,
        is_3d=is_3d,
        colors=contour_colors(description.legend),
        odd_cases=show(odd[:max_cases]),
        more_odd_cases=[(_title(cases[name]), oddities[name]) for name in odd[max_cases:]],
        ordinary_cases=show([ordinary[index] for index in evenly_spread]),
        num_ordinary=len(ordinary),
    )


def _row(name: str, drawn: Mapping[str, Drawing], num_cases: int, unit: str) -> _StructureRow:
    divisor = _MM3_PER_ML if unit == "ml" else 1
    sizes = [one.size / divisor for one in drawn.values() if one.size]
    texts = ["–"] * 3
    if sizes:
        quantiles = np.percentile(sizes, [0, 50, 100])
        texts = [f"{size:,.0f}" if size >= 100 else f"{size:.3g}" for size in quantiles]
    return _StructureRow(name, len(sizes), len(drawn) - len(sizes), num_cases - len(drawn), texts)


def _show(case: Case, remarks: Sequence[str], root: Path) -> _ShownCase:
    try:
        return _ShownCase(_title(case), remarks, draw_case(case, root))
    except (Dropped, InputError) as error:
        return _ShownCase(_title(case), [*remarks, str(error)], [])


def _title(case: Case) -> str:
    # A series' UID would tell nobody where to look.
    name = (
        f"{case.patient}, {Path(case.series_files[0][0]).parent}" if case.is_series else case.name
    )
    return f"{name} ({case.category})" if case.category else name
