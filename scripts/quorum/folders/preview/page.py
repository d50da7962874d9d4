"""Arrange a folder's description, its structures and its cases on one page."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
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
from quorum.folders.preview.outliers import UNUSABLE_FILE, StatisticsByStructure
from quorum.folders.summary import list_facts
from quorum.images.shareable import shareable
from quorum.names.files import shared_folders
from quorum.pages.formatting import MISSING, Record, capitalize, format_count
from quorum.pages.page import Page
from quorum.pages.parts import Bullets, CasePicture, Gallery, PageSection, Part, excluded_section
from quorum.pages.private_names import PrivateNames
from quorum.pages.shared_folder import SHARED_FOLDER
from quorum.pages.tables import Table

_MM3_PER_ML = 1000
_LEAD = Markup(
    'Training and comparing read it like this. To correct anything, copy <a href="quorum.yaml">'
    'quorum.yaml</a> into the folder and edit it. <a href="files.csv">files.csv</a> has the role '
    "of every file."
)
_SHARED_LEAD = "This copy lacks the folder’s description and its warnings, which may name files."
_OUTSIDE = (
    "A link or a table leads to these files. Check that they are meant to be read before you "
    "share this page."
)


def render_pages(
    description: FolderDescription,
    statistics_of: StatisticsByStructure,
    outliers: Mapping[str, Sequence[str]],
    max_cases: int,
) -> dict[str, str]:
    """Return the page and its shared copy as HTML, by their paths in the output folder.

    They show `max_cases` unusual cases, and as many ordinary ones.
    """
    facts = list_facts(description)
    warnings = [f"{fact.value} ({fact.origin})" for fact in facts if fact.topic == "warning"]
    properties = [
        {"property": fact.topic, "value": fact.value, "source": fact.origin}
        for fact in facts
        if fact.topic != "warning"
    ]
    structures = [_structures_table(description, statistics_of)] if statistics_of else []
    tables = [Table.of_texts("", "Description", properties), *structures]
    excluded = [
        (case.name, case.dropped.reason, case.dropped.detail.replace(f"{description.root}/", ""))
        for case in description.excluded
        if case.dropped
    ]
    galleries = _CaseGalleries(description, outliers, max_cases)
    sections = [
        PageSection("Warnings", [Bullets(warnings)] if warnings else []),
        _outside_section(description),
        PageSection("Description", tables, "description"),
        excluded_section("Excluded cases", "case", excluded),
        *galleries.sections(),
    ]
    lead = _LEAD + (" This page shows patients’ IDs." if description.is_private else "")
    page = Page(f"The folder {description.root.resolve().name}", lead, sections)
    names = PrivateNames.numbered(case.name for case in (*description.cases, *description.excluded))
    shared_sections = [
        PageSection("Description", structures),
        excluded_section("Excluded cases", "case", excluded, names),
        *galleries.sections(names),
    ]
    title = f"A folder of {format_count(len(description.cases), 'case')}"
    shared = Page(title, _SHARED_LEAD, shared_sections)
    return {"index.html": page.html(), f"{SHARED_FOLDER}/index.html": shared.html(is_shared=True)}


def _outside_section(description: FolderDescription) -> PageSection:
    rows = [{"name": name, "real path": path} for name, path in description.outside.items()]
    table = Table.of_texts("", "Files outside the folder", rows)
    return PageSection("Warning: files outside the folder", [_OUTSIDE, table] if rows else [])


class _CaseGalleries:
    """The unusual cases, and some of the others. Each is drawn once, for both pages."""

    def __init__(
        self, description: FolderDescription, outliers: Mapping[str, Sequence[str]], max_cases: int
    ) -> None:
        self._description = description
        self._outliers = outliers
        by_name = {case.name: case for case in description.cases}
        unusual = [by_name[name] for name in outliers]
        self._unusual, self._more_unusual = unusual[:max_cases], unusual[max_cases:]
        others = [case for case in description.cases if case.name not in outliers]
        evenly_spread = np.linspace(0, len(others) - 1, min(max_cases, len(others))).astype(int)
        self._others = [others[index] for index in evenly_spread]
        self._pictures = {
            case.name: _show(case, description.root)
            for case in progress([*self._unusual, *self._others], "pictures")
        }

    def sections(self, names: PrivateNames | None = None) -> list[PageSection]:
        """Return their two sections; with `names`, under pseudonyms."""
        unusual = self._gallery(self._unusual, names)
        if rows := [
            {"case": _title(case, names), "what is unusual": "; ".join(self._remarks(case, names))}
            for case in self._more_unusual
        ]:
            unusual.append(Table.of_texts("", "More unusual cases", rows))
        num_others = len(self._description.cases) - len(self._outliers)
        title = (
            f"{'Other cases' if self._outliers else 'Cases'}: {len(self._others)} of {num_others}"
        )
        return [
            PageSection(f"Unusual cases: {len(self._outliers)}", unusual),
            PageSection(title, self._gallery(self._others, names)),
        ]

    def _gallery(self, cases: Sequence[FolderCase], names: PrivateNames | None) -> list[Part]:
        legend = self._description.legend
        has_no_key = has_own_colors(legend) and len(self._description.readers) == 1
        shown = []
        for case in cases:
            picture = self._pictures[case.name]
            picture = picture.with_pseudonyms(names) if names else picture
            shown.append(
                replace(picture, title=_title(case, names), remarks=self._remarks(case, names))
            )
        width_rem = 22 if legend.object_kind else 15
        colors = {} if has_no_key else contour_colors(legend)
        return [Gallery(shown, width_rem, colors)] if shown else []

    def _remarks(self, case: FolderCase, names: PrivateNames | None) -> Sequence[str]:
        remarks = self._outliers.get(case.name, ())
        if names is None:
            return remarks
        return [
            UNUSABLE_FILE if remark.startswith(UNUSABLE_FILE) else names.in_text(remark)
            for remark in remarks
        ]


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


def _show(case: FolderCase, root: Path) -> CasePicture:
    try:
        return CasePicture(case.name, _draw_case(case, root))
    except (Dropped, InputError) as error:
        return CasePicture(case.name, warnings=[str(error)])


def _title(case: FolderCase, names: PrivateNames | None) -> str:
    # A series' UID would tell nobody where to look.
    folder = Path(*shared_folders(slices[0] for slices in case.series_files))
    name = f"{case.patient}, {folder}" if case.is_series else case.name
    name = names.of(case.name) if names else name
    return f"{name} ({case.category})" if case.category else name


def _draw_case(case: FolderCase, root: Path) -> list[Markup]:
    scans = open_scans(case, root)
    masks = read_masks(case, root, scans)
    image: Array = np.zeros((1, *masks.geometry.shape), np.uint8)
    if case.images:
        image = read_channels(case, root, scans).values
    return draw_planes(case, shareable(image), masks.geometry, list(case_outlines(case, masks)))
