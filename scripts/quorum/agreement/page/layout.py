"""Arrange a comparison's sentences, figures, tables and pictures as the sections of its page."""

from collections.abc import Mapping, Sequence, Sized
from dataclasses import replace
from typing import NamedTuple

from markupsafe import Markup

from quorum.agreement.measurements.display import MeasuredStructure
from quorum.agreement.page.sections import (
    StructureSection,
    object_sentences,
    objects_table,
    overview_table,
    rating_scales,
    ratings_table,
)
from quorum.agreement.page.verdicts import (
    StructureVerdicts,
    box_verdicts,
    difference_sentences,
    differences_table,
    overall_verdicts,
    training_remarks,
)
from quorum.agreement.tables import ReaderComparison
from quorum.core.many_structures import MAX_LISTED
from quorum.pages.figures import RenderedChart
from quorum.pages.parts import Bullets, CasePicture, Details, Grid, PageSection, Paragraph, Part

# Of more structures, only the first starts unfolded.
_MAX_UNFOLDED = 3
_HEADLINE = Markup('<div class="verdict"><p class="headline">{}</p></div>')
_FEW_CHARTS = (
    "Only the {} structures with the least agreement have charts; --num-charted sets this."
)
_SEE_POWER = Markup('{} See <a href="#figure-{}-power">how many patients are needed</a>.')


class WorstCase(NamedTuple):
    """The picture of a structure in one of the cases with the least agreement."""

    structure: str
    picture: CasePicture


def result_sections(
    comparison: ReaderComparison,
    structures: Sequence[StructureSection],
    measured: Sequence[MeasuredStructure],
    figures: Mapping[str, Sequence[RenderedChart]],
    worst: Sequence[WorstCase],
    colors: Mapping[str, str],
) -> list[PageSection]:
    """Return the verdicts, the agreement on objects and masks, the measurements, and the ratings.

    The measurements come first for those who count objects or compare groups. Only the structures
    among the `figures` get any charts.
    """
    boxes = box_verdicts(comparison)
    headlines: list[Part] = [_HEADLINE.format(text) for text in overall_verdicts(comparison)]
    verdicts = headlines or [
        part for structure in (*structures, *boxes) for part in _verdicts(structure)
    ]
    remarks = [Paragraph(remark, "callout") for remark in training_remarks(comparison)]
    sections = [PageSection("", [*verdicts, *remarks]), _differences_section(comparison)]
    if len(structures) > MAX_LISTED:
        sections.append(PageSection("", [overview_table(structures)], "overview"))
    if len(figures) < len(measured):
        sections.append(PageSection("", [Paragraph(_FEW_CHARTS.format(len(figures)), "note")]))
    measurements = [
        each.section(colors, has_figures=each.name in figures, is_open=_is_open(number, measured))
        for number, each in enumerate(measured)
    ]
    agreement = [_objects_section(comparison)]
    for tested in boxes:
        grid = Grid(figures.get(tested.name, ()), tested.tables(colors))
        agreement.append(
            PageSection(tested.title, [*(_verdicts(tested) if headlines else ()), grid])
        )
    prefix = "Worst case: " if comparison.cases["case"].nunique() > 1 else ""
    for number, structure in enumerate(structures):
        pictures = [case.picture for case in worst if case.structure == structure.name]
        parts: list[Part] = [
            *(_verdicts(structure) if headlines else ()),
            Paragraph(structure.headline(), "answer"),
            *(Paragraph(sentence, "callout") for sentence in structure.model_scores()),
            *(replace(picture, title=prefix + picture.title) for picture in pictures[:1]),
            Grid(figures.get(structure.name, ()), structure.tables(colors)),
        ]
        is_open = _is_open(number, structures)
        agreement.append(
            PageSection(
                structure.title,
                parts,
                fold="open" if is_open else "closed",
                gist=structure.headline(),
            )
        )
    has_groups = not comparison.group_differences.empty
    if comparison.object_kind or has_groups:
        sections += measurements + agreement
    else:
        sections += agreement + measurements
    return [*sections, _ratings_section(comparison)]


def _is_open(number: int, structures: Sized) -> bool:
    return number == 0 or len(structures) <= _MAX_UNFOLDED


def _differences_section(comparison: ReaderComparison) -> PageSection:
    sentences = difference_sentences(comparison)
    table = differences_table(comparison)
    parts: list[Part] = [Bullets(sentences)] if sentences else []
    if table.rows:
        parts.append(Details("By structure", [table]))
    return PageSection("Which model is better?", parts, "models")


def _verdicts(structure: StructureVerdicts) -> list[Part]:
    parts: list[Part] = []
    for statement in structure.statements.values():
        parts.append(statement.html())
        if statement.lacks_patients and structure.power:
            advice = _SEE_POWER.format(structure.sample_size_advice(), structure.key)
            parts.append(Paragraph(advice))
    return parts


def _objects_section(comparison: ReaderComparison) -> PageSection:
    if comparison.objects.empty:
        return PageSection("", [])
    answer, *sentences = object_sentences(comparison)
    table = objects_table(comparison)
    parts: list[Part] = [Paragraph(answer, "answer"), Bullets(sentences)]
    return PageSection("", [*parts, table] if table.rows else parts, "objects")


def _ratings_section(comparison: ReaderComparison) -> PageSection:
    table = ratings_table(comparison)
    scales = [f"{name} was read as {scale}." for name, scale in rating_scales(comparison).items()]
    return PageSection("", [table, Bullets(scales)] if table.rows else [], "ratings")
