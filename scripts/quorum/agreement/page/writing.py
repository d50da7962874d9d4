"""Write the page and the documents of a comparison."""

import dataclasses
import functools
from collections.abc import Iterator, Mapping, Sequence
from logging import LogRecord
from pathlib import Path

import jinja2
import pandas as pd

from quorum.agreement.folder import ComparedFolder, compared_methods
from quorum.agreement.objects import CaseObjects
from quorum.agreement.page import COMPARISON_TEMPLATES, contours
from quorum.agreement.page.layout import WorstCase, result_sections
from quorum.agreement.page.sections import (
    measurement_sections,
    object_sentences,
    objects_table,
    rating_scales,
    ratings_table,
    structure_sections,
)
from quorum.agreement.page.styles import reader_colors
from quorum.agreement.page.verdicts import box_verdicts, difference_sentences, overall_verdicts
from quorum.agreement.settings import ComparisonConfig
from quorum.agreement.shared_warnings import shared_warnings
from quorum.agreement.structure import StructureMasks
from quorum.agreement.summarizing import BOOTSTRAP
from quorum.agreement.tables import ReaderComparison
from quorum.agreement.two_readers import describe_pairs
from quorum.metrics.bootstrap import MIN_PATIENTS
from quorum.metrics.scale import MICROMETRE, is_microscopic, length_factor, pixel_size_mm
from quorum.names.files import natural_order
from quorum.pages.figures import RenderedChart
from quorum.pages.formatting import format_number, python_rows
from quorum.pages.page import Page
from quorum.pages.parts import (
    CasePicture,
    OnlyPrivate,
    PageSection,
    excluded_section,
    warning_paragraphs,
)
from quorum.pages.private_names import PrivateNames
from quorum.pages.shared_folder import write_with_shared_copy
from quorum.pages.templating import open_templates, render_texts

_READERS = "between readers"


def write_page(
    comparison: ReaderComparison,
    source: ComparedFolder | None,
    config: ComparisonConfig,
    logged: Sequence[LogRecord],
    folder: Path,
) -> None:
    """Write index.html, methods.md, checklist_grras.md, references.bib, figures and tables.

    They have pseudonyms, so the shared folder gets a copy. Outside it, the page shows real names.
    The worst cases are read from `source` again, for their pictures. It is None without masks.
    The page and methods.md begin with that folder's warnings, and those that were `logged`.
    """
    names = set(comparison.measurements.query("source_type != 'consensus'")["source"])
    readers = sorted(names.difference(source.models if source else ()), key=natural_order)
    models = sorted(names.difference(readers), key=natural_order)
    colors = reader_colors([*readers, *models])
    private_names = _number_cases(comparison)
    sections = structure_sections(_with_pseudonyms(comparison, private_names))
    measured = measurement_sections(comparison, private_names)
    boxes = box_verdicts(comparison)
    figures: dict[str, list[RenderedChart]] = {name: [] for name in comparison.charted}
    for section in (*sections, *boxes):
        if section.name in figures:
            figures[section.name] = section.figures(colors)
    worst = []
    if source and (len(comparison.pairs) or len(comparison.object_pairs)):
        ranked = _rank_cases(comparison).head(config.num_pictures)
        worst = list(_write_pictures(ranked, comparison, source, private_names, colors, folder))
    num_cases = comparison.cases["case"].nunique()
    gallery = [case.picture for case in worst] if num_cases > 1 or not sections else []
    facts = "\n".join(source.facts) if source else ""
    warnings = shared_warnings(source.warnings if source else (), logged, private_names.pseudonyms)
    values = {
        "config": config,
        "defaults": ComparisonConfig(),
        "bootstrap": BOOTSTRAP,
        "min_patients": MIN_PATIENTS,
        "consensus_methods": compared_methods(config),
        "two_readers": describe_pairs(comparison.cases) if len(comparison.masks) else "",
        "readers": readers,
        "models": models,
        "colors": colors,
        "num_cases": num_cases,
        "num_patients": comparison.cases["patient_id"].nunique(),
        "readers_per_case": sorted(set(comparison.cases["num_readers"])),
        "has_test": len(comparison.fifth_reader) > 0,
        "has_lesion_test": "lesions" in set(comparison.fifth_reader["question"]),
        "has_boundary_test": "boundary" in set(comparison.fifth_reader["question"]),
        "has_repeats": len(comparison.repeats) > 0,
        "overall_verdicts": overall_verdicts(comparison),
        "scales": rating_scales(comparison),
        "description": private_names.withhold(facts, "description of the folder"),
        "warnings": [private_names.in_text(warning) for warning in warnings],
        "sections": sections,
        "measured": measured,
        "has_groups": len(comparison.group_differences) > 0,
        "boxes": boxes,
        "differences": difference_sentences(comparison),
        "figures": figures,
        "worst": worst,
        "object_kind": comparison.object_kind,
        "object_sentences": object_sentences(comparison),
        "objects": objects_table(comparison),
        "ratings": ratings_table(comparison),
        "has_gallery": bool(gallery),
        "skipped": python_rows(comparison.skipped),
        "table_names": list(comparison.filled_tables()),
    }
    texts = render_texts(COMPARISON_TEMPLATES / "texts.html.j2", **values)
    skipped = comparison.skipped[["name", "reason", "detail"]].fillna("").itertuples(index=False)
    title = "Agreement of models and readers" if models else "Agreement between readers"
    page = Page(
        "Measurements" if len(names) == 1 and not sections else title,
        texts["lead"],
        [
            *result_sections(comparison, sections, measured, figures, worst, colors),
            PageSection("Worst cases first", gallery, "cases"),
            excluded_section("Skipped", "name", skipped, private_names),
            PageSection("Definitions", [texts["definitions"]], "definitions"),
            PageSection("Files", [texts["files"], OnlyPrivate([texts["private_files"]])], "files"),
        ],
        header=[*warning_paragraphs(warnings, private_names), texts["color_key"]],
        names=private_names,
        has_downloads=True,
    )
    page.write(folder)
    for name in ("methods.md", "checklist_grras.md"):
        template = _templates(is_html=False).get_template(f"{name}.j2")
        write_with_shared_copy(folder, name, template.render(values))
    references = (COMPARISON_TEMPLATES / "references.bib").read_text(encoding="utf-8")
    write_with_shared_copy(folder, "references.bib", references)


def _number_cases(comparison: ReaderComparison) -> PrivateNames:
    cases = comparison.cases
    names = {*cases["case"], *cases["patient_id"], *comparison.skipped["name"]}
    return PrivateNames.numbered(sorted(names, key=natural_order))


def _with_pseudonyms(comparison: ReaderComparison, names: PrivateNames) -> ReaderComparison:
    """Return a comparison with pseudonyms in the tables whose cases the page names."""
    pairs, lesions = comparison.pairs, comparison.lesions
    return dataclasses.replace(
        comparison,
        pairs=pairs.assign(case=pairs["case"].map(names.of)),
        lesions=lesions.assign(case=lesions["case"].map(names.of)),
    )


# Cached, because compiling a template takes longer than filling it in.
@functools.cache
def _templates(*, is_html: bool) -> jinja2.Environment:
    return open_templates(COMPARISON_TEMPLATES, is_html=is_html)


def _scored_pairs(comparison: ReaderComparison) -> tuple[pd.DataFrame, str]:
    return (comparison.object_pairs, "f1") if comparison.object_kind else (comparison.pairs, "dice")


def _rank_cases(comparison: ReaderComparison) -> pd.DataFrame:
    """Return the mean Dice, or F1 of objects, of the readers and each model by case and structure.

    The worst case of every structure comes first, then the second worst of each, and so on. That is
    the one with the most missed and false-positive lesions, and then the one with the lowest score.
    """
    keys = ["case", "structure"]
    pairs, score = _scored_pairs(comparison)
    subjects = pairs["reader_a"].where(pairs["is_model"], _READERS)
    scores = pairs.assign(subject=subjects).pivot_table(score, keys, "subject")
    of_models = comparison.masks[comparison.masks["is_model"]].set_index(keys)
    errors = (of_models["num_lesions_missed"] + of_models["num_lesions_extra"]).groupby(keys).max()
    order = pd.DataFrame({"errors": -errors.reindex(scores.index).fillna(0).round()})
    lowest = order.assign(score=scores.min(axis="columns")).sort_values(["errors", "score"])
    ranks = lowest.groupby("structure").cumcount()
    return scores.loc[ranks.sort_values(kind="stable").index]


def _write_pictures(
    worst: pd.DataFrame,
    comparison: ReaderComparison,
    source: ComparedFolder,
    names: PrivateNames,
    colors: Mapping[str, str],
    folder: Path,
) -> Iterator[WorstCase]:
    """Yield the cases of `_rank_cases`, and write their pictures."""
    has_several_structures = comparison.cases["structure"].nunique() > 1
    measure = "F1" if comparison.object_kind else "Dice"
    cases = source.read_with_images(name for name, _ in worst.index)
    for rank, ((_, structure), scores) in enumerate(worst.iterrows(), start=1):
        case, masks, image = next(cases)
        marked: CaseObjects | StructureMasks
        if case.legend.object_kind:
            marked = source.objects(case, masks, comparison.min_iou)
            views = contours.draw_objects(marked, structure, case, image, masks.geometry, colors)
            template = "objects.svg.j2"
            values: dict[str, object] = {"views": views}
        else:
            marked = source.structure_masks(case, masks, structure)
            template = "case.svg.j2"
            unit = MICROMETRE if is_microscopic(pixel_size_mm(marked.spacing_mm)) else "mm"
            values = {
                "panels": contours.draw_panels(marked, image),
                "vote_colors": contours.vote_colors(len(marked.readers)),
                "colors": colors,
                "unit": unit if marked.has_spacing else "pixels",
                "factor": length_factor(unit),
            }
        shown = {name: colors[name] for name in (*marked.readers, *marked.models)}
        legend = contours.lay_out_legend(shown)
        values |= {"side": contours.PANEL_PX, "legend": legend, "models": list(marked.models)}
        path = f"figures/case{rank:02d}.svg"
        svg = _templates(is_html=True).get_template(template).render(values)
        write_with_shared_copy(folder, path, svg)
        title = names.of(case.name) + (f", {structure}" if has_several_structures else "")
        listed = [f"{name} {format_number(score)}" for name, score in scores.dropna().items()]
        gist = f"{measure}: {', '.join(listed)}"
        yield WorstCase(structure, CasePicture(title, gist=gist, file=path))
