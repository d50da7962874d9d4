"""Arrange a folder's description, its structures and its cases on one page."""

from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
from markupsafe import Markup

from quorum.cases.case import FolderCase
from quorum.cases.planes import case_outlines, contour_colors, draw_planes, has_own_colors
from quorum.cases.reading import open_scans, read_channels, read_masks
from quorum.core.arrays import Array
from quorum.core.errors import Dropped, InputError
from quorum.core.logs import progress
from quorum.folders.described import FolderDescription
from quorum.folders.preview.outliers import StatisticsByStructure
from quorum.folders.summary import list_facts
from quorum.images.shareable import shareable
from quorum.names.files import shared_folders
from quorum.pages.formatting import MISSING, Record, capitalize
from quorum.pages.page import Page
from quorum.pages.parts import Bullets, CasePicture, Gallery, PageSection, Part, excluded_section
from quorum.pages.tables import Table

_MM3_PER_ML = 1000
_LEAD = Markup(
    'Training and comparing read it like this. To correct anything, copy <a href="quorum.yaml">'
    'quorum.yaml</a> into the folder and edit it. <a href="files.csv">files.csv</a> has the role '
    "of every file."
)
_OUTSIDE = (
    "A link or a table leads to these files. Check that they are meant to be read before you "
    "share this page."
)


def render_page(
    description: FolderDescription,
    statistics_of: StatisticsByStructure,
    outliers: Mapping[str, Sequence[str]],
    max_cases: int,
) -> str:
    """Return the page as HTML, showing `max_cases` unusual cases and as many ordinary ones."""
    facts = list_facts(description)
    warnings = [f"{fact.value} ({fact.origin})" for fact in facts if fact.topic == "warning"]
    properties = [
        {"property": fact.topic, "value": fact.value, "source": fact.origin}
        for fact in facts
        if fact.topic != "warning"
    ]
    tables = [Table.of_texts("", "Description", properties)]
    if statistics_of:
        tables.append(_structures_table(description, statistics_of))
    excluded = [
        (case.name, case.dropped.reason, case.dropped.detail.replace(f"{description.root}/", ""))
        for case in description.excluded
        if case.dropped
    ]
    sections = [
        PageSection("Warnings", [Bullets(warnings)] if warnings else []),
        _outside_section(description),
        PageSection("Description", tables, "description"),
        excluded_section("Excluded cases", "case", excluded),
        _unusual_section(description, outliers, max_cases),
        _ordinary_section(description, outliers, max_cases),
    ]
    lead = _LEAD + (" This page shows patients’ IDs." if description.is_private else "")
    return Page(f"The folder {description.root.resolve().name}", lead, sections).html()


def _outside_section(description: FolderDescription) -> PageSection:
    rows = [{"name": name, "real path": path} for name, path in description.outside.items()]
    table = Table.of_texts("", "Files outside the folder", rows)
    return PageSection("Warning: files outside the folder", [_OUTSIDE, table] if rows else [])


def _unusual_section(
    description: FolderDescription, outliers: Mapping[str, Sequence[str]], max_cases: int
) -> PageSection:
    by_name = {case.name: case for case in description.cases}
    cases = [by_name[name] for name in outliers]
    parts: list[Part] = [_gallery(description, cases[:max_cases], outliers)] if cases else []
    if rows := [
        {"case": _title(case), "what is unusual": "; ".join(outliers[case.name])}
        for case in cases[max_cases:]
    ]:
        parts.append(Table.of_texts("", "More unusual cases", rows))
    return PageSection(f"Unusual cases: {len(cases)}", parts)


def _ordinary_section(
    description: FolderDescription, outliers: Mapping[str, Sequence[str]], max_cases: int
) -> PageSection:
    cases = [case for case in description.cases if case.name not in outliers]
    evenly_spread = np.linspace(0, len(cases) - 1, min(max_cases, len(cases))).astype(int)
    shown = [cases[index] for index in evenly_spread]
    title = f"{'Other cases' if outliers else 'Cases'}: {len(shown)} of {len(cases)}"
    return PageSection(title, [_gallery(description, shown, {})] if shown else [])


def _gallery(
    description: FolderDescription,
    cases: Sequence[FolderCase],
    remarks: Mapping[str, Sequence[str]],
) -> Gallery:
    legend = description.legend
    has_no_key = has_own_colors(legend) and len(description.readers) == 1
    return Gallery(
        [
            _show(case, remarks.get(case.name, ()), description.root)
            for case in progress(cases, "pictures")
        ],
        width_rem=22 if legend.object_kind else 15,
        colors={} if has_no_key else contour_colors(legend),
    )


def _structures_table(
    description: FolderDescription, statistics_of: StatisticsByStructure
) -> Table:
    kind = description.legend.object_kind
    unit = _size_unit(description)
    smallest = f"smallest, {unit}"
    if kind:
        smallest = f"{'longest side' if kind == 'boxes' else 'size'}, {unit}: smallest"
    rows = []
    for name, by_case in statistics_of.items():
        sizes = [mask.size for mask in by_case.values() if mask.size]
        object_sizes = [size for mask in by_case.values() for size in mask.object_sizes]
        num_empty = len(by_case) - len(sizes)
        row: Record = {
            "structure": name,
            "cases with it": len(sizes),
            "empty": num_empty,
            "unlabelled": len(description.cases) - len(by_case),
        }
        if kind:
            row = {
                "class": name,
                kind: len(object_sizes),
                "cases with any": len(sizes),
                "without": num_empty,
            }
        quantiles = _format_quantiles(object_sizes or sizes, unit)
        rows.append(row | dict(zip((smallest, "median", "largest"), quantiles, strict=True)))
    return Table.of_texts("structures", capitalize(kind or "structures"), rows)


def _size_unit(description: FolderDescription) -> str:
    is_3d = any(1 not in survey.shape_vox for survey in description.surveys.values())
    if not description.has_spacing:
        return "voxels" if is_3d else "pixels"
    if description.legend.object_kind == "boxes":
        return "mm"
    return "ml" if is_3d else "mm²"


def _format_quantiles(sizes: Sequence[float], unit: str) -> list[str]:
    """Return the smallest, the median and the largest."""
    if not sizes:
        return [MISSING] * 3
    quantiles = np.percentile(sizes, [0, 50, 100]) / (_MM3_PER_ML if unit == "ml" else 1)
    return [f"{size:,.0f}" if size >= 100 else f"{size:.3g}" for size in quantiles]


def _show(case: FolderCase, remarks: Sequence[str], root: Path) -> CasePicture:
    try:
        return CasePicture(_title(case), _draw_case(case, root), remarks=remarks)
    except (Dropped, InputError) as error:
        return CasePicture(_title(case), remarks=[*remarks, str(error)])


def _title(case: FolderCase) -> str:
    # A series' UID would tell nobody where to look.
    folder = Path(*shared_folders(slices[0] for slices in case.series_files))
    name = f"{case.patient}, {folder}" if case.is_series else case.name
    return f"{name} ({case.category})" if case.category else name


def _draw_case(case: FolderCase, root: Path) -> list[Markup]:
    scans = open_scans(case, root)
    masks = read_masks(case, root, scans)
    image: Array = np.zeros((1, *masks.geometry.shape), np.uint8)
    if case.images:
        image = read_channels(case, root, scans).values
    return draw_planes(case, shareable(image), masks.geometry, list(case_outlines(case, masks)))
