"""Write the page and the documents of a comparison."""

import functools
import shutil
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

import jinja2
import pandas as pd

from quorum import __version__
from quorum.agreement.folder import ComparedFolder
from quorum.agreement.page import COMPARISON_TEMPLATES, contours
from quorum.agreement.page.sections import (
    overall_verdicts,
    rating_scales,
    ratings_table,
    structure_sections,
)
from quorum.agreement.page.styles import reader_colors
from quorum.agreement.settings import ComparisonConfig
from quorum.agreement.staple import PADDING_VOX
from quorum.agreement.tables import BOOTSTRAP, Comparison
from quorum.core.bootstrap import MIN_PATIENTS
from quorum.core.files import write_text
from quorum.core.tables import csv_text
from quorum.folders.names import natural_order
from quorum.pages.formatting import format_count, python_rows
from quorum.pages.templating import open_templates, read_style

_READERS = "between readers"


class _CasePicture(NamedTuple):
    case: str
    structure: str
    path: str
    dices: dict[str, float]
    """The mean Dice between the readers, and that of each model with them."""


def write_page(
    comparison: Comparison, source: ComparedFolder | None, config: ComparisonConfig, folder: Path
) -> None:
    """Write index.html, methods.md, checklist_grras.md, references.bib, figures and tables.

    The worst cases are read from `source` again, for their pictures. It is None without masks.
    """
    masks = comparison.masks
    readers = sorted(set(masks.loc[~masks["is_model"], "reader"]), key=natural_order)
    models = sorted(set(masks.loc[masks["is_model"], "reader"]), key=natural_order)
    colors = reader_colors([*readers, *models])
    sections = structure_sections(comparison)
    figures = {section.name: section.figures(colors) for section in sections}
    ratings = ratings_table(comparison)

    tables = [ratings] if ratings.rows else []
    for section in sections:
        tables += section.tables()
        for figure in figures[section.name]:
            write_text(folder / "figures" / f"{figure.name}.svg", figure.for_print())
    for table in tables:
        write_text(folder / "tables" / f"{table.name}.csv", csv_text(pd.DataFrame(table.rows)))

    worst = _rank_cases(comparison).head(config.num_pictures)
    values = {
        "version": __version__,
        "style": read_style(),
        "config": config,
        "defaults": ComparisonConfig(),
        "bootstrap": BOOTSTRAP,
        "min_patients": MIN_PATIENTS,
        "padding_vox": PADDING_VOX,
        "readers": readers,
        "models": models,
        "colors": colors,
        "num_cases": comparison.cases["case"].nunique(),
        "num_patients": comparison.cases["patient_id"].nunique(),
        "readers_per_case": sorted(set(comparison.cases["num_readers"])),
        "has_test": len(comparison.fifth_reader) > 0,
        "has_lesion_test": "lesions" in set(comparison.fifth_reader["question"]),
        "has_boundary_test": "boundary" in set(comparison.fifth_reader["question"]),
        "has_repeats": len(comparison.repeats) > 0,
        "overall_verdicts": overall_verdicts(comparison),
        "scales": rating_scales(comparison),
        "description": source.facts if source else (),
        "sections": sections,
        "figures": figures,
        "ratings": ratings,
        "pictures": list(_write_pictures(worst, source, colors, folder)) if source else [],
        "skipped": python_rows(comparison.skipped),
        "table_names": list(comparison.filled_tables()),
    }
    for name in ("index.html", "methods.md", "checklist_grras.md"):
        templates = _templates(is_html=name.endswith(".html"))
        write_text(folder / name, templates.get_template(f"{name}.j2").render(values))
    shutil.copyfile(COMPARISON_TEMPLATES / "references.bib", folder / "references.bib")


# Cached, because compiling a template takes longer than filling it in.
@functools.cache
def _templates(*, is_html: bool) -> jinja2.Environment:
    return open_templates(COMPARISON_TEMPLATES, is_html=is_html, counted=format_count)


def _rank_cases(comparison: Comparison) -> pd.DataFrame:
    """Return the mean Dice of the readers and of each model, by case and structure.

    The worst case of every structure comes first, then the second worst of each, and so on. That is
    the one with the most missed and false-positive lesions, and then the one with the lowest Dice.
    """
    keys = ["case", "structure"]
    pairs = comparison.pairs
    subjects = pairs["reader_a"].where(pairs["is_model"], _READERS)
    dices = pairs.assign(subject=subjects).pivot_table("dice", keys, "subject")
    of_models = comparison.masks[comparison.masks["is_model"]].set_index(keys)
    errors = (of_models["num_lesions_missed"] + of_models["num_lesions_extra"]).groupby(keys).max()
    order = pd.DataFrame({"errors": -errors.reindex(dices.index).fillna(0).round()})
    lowest = order.assign(dice=dices.min(axis="columns")).sort_values(["errors", "dice"])
    ranks = lowest.groupby("structure").cumcount()
    return dices.loc[ranks.sort_values(kind="stable").index]


def _write_pictures(
    worst: pd.DataFrame, source: ComparedFolder, colors: Mapping[str, str], folder: Path
) -> Iterator[_CasePicture]:
    template = _templates(is_html=True).get_template("case.svg.j2")
    views = source.read_with_images(worst.index)
    for rank, ((case, structure), dices) in enumerate(worst.iterrows(), start=1):
        masks, image = next(views)
        names = [*masks.readers, *masks.models]
        svg = template.render(
            panels=contours.draw_panels(masks, image),
            side=contours.PANEL_PX,
            legend=contours.lay_out_legend({name: colors[name] for name in names}),
            vote_colors=contours.vote_colors(len(masks.readers)),
            colors=colors,
            models=list(masks.models),
            unit="mm" if masks.has_spacing else "pixels",
        )
        path = f"figures/case{rank:02d}.svg"
        write_text(folder / path, svg)
        yield _CasePicture(case, structure, path, dices.dropna().to_dict())
