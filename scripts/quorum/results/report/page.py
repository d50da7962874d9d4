"""Put the report's pages together from their sections."""

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

import jinja2
from markupsafe import Markup

from quorum.core.data_kinds import label_of
from quorum.core.many_structures import name_structures
from quorum.core.tables import csv_text
from quorum.inference.lesion_errors import describe_colors
from quorum.pages.formatting import capitalize, format_count, python_rows
from quorum.pages.parts import PageSection
from quorum.pages.templating import read_style
from quorum.results.report import ASSETS, SECTIONS
from quorum.results.report.environment import read_asset, report_templates
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.labels import LABELS, PageLabel
from quorum.results.report.sample_pictures import has_three_planes, legend_layers
from quorum.results.report.section import Content, File, PrivateFile, Section
from quorum.results.report.viewer import has_viewer

# ASSUME: below 50 patients, the 95 % confidence interval of a proportion near 0.5 is wider than 28
# points (normal approximation), too wide to tell most models apart.
_FEW_PATIENTS = 50
_Z_95 = 1.96
_TABLES_OF_PROPORTIONS = ("classifier_summary", "detection_froc", "probe_summary", "rating_summary")
_SMALL_IMAGE_VOX = 48  # images up to this size are shown small, with visible pixels
_FRONT_PAGE = "index"


class _PlacedSection(NamedTuple):
    section: PageSection
    pages: Mapping[str, int]


@dataclass(frozen=True)
class _Page:
    name: str
    title: str
    description: str
    sections: list[PageSection]

    @property
    def heading(self) -> str:
        if self.name != _FRONT_PAGE:
            return self.title
        return self.sections[0].title if self.sections else "Data set"


def report_files(inputs: ReportInputs) -> Iterator[File]:
    """Yield every file of the report. The pages come last, and index.html last of all."""
    for name, table in inputs.tables.items():
        labelled = table if "data_kind" in table else table.assign(data_kind=inputs.data_kind)
        yield File(f"{ASSETS}/data/{name}.csv", csv_text(labelled))
    yield File(f"{ASSETS}/report.css", read_style())
    yield File(f"{ASSETS}/report.js", read_asset("report.js"))

    templates = report_templates()
    templates.globals.update(_study_variables(inputs))
    rendered_sections = []
    # The gallery comes last, because it has to draw the samples that other sections link to.
    for name, section_type in sorted(SECTIONS.all().items(), key=lambda item: item[0] == "samples"):
        if not set(section_type.required_tables) <= set(inputs.tables):
            continue
        section = section_type(inputs)
        content = section.build()
        if content is not None:
            in_tables = (table.linked_samples for table in content.tables)
            inputs.linked_samples.update(content.linked_samples, *in_tables)
            # The kind "none" keeps the mark of simulated images off the section's files.
            data_kind = inputs.data_kind if section.depends_on_images else "none"
            yield from _asset_files(content, data_kind)
            rendered_sections.append(_render_section(templates, name, section, content))

    pages = _arrange_pages(inputs, rendered_sections)
    template = templates.get_template("page.html.j2")
    for page in reversed(pages):
        html = template.render(page=page, pages=pages, is_front_page=page.name == _FRONT_PAGE)
        yield File(f"{page.name}.html", html)


def _asset_files(content: Content, data_kind: str) -> Iterator[File]:
    for table in content.tables:
        yield File(f"{ASSETS}/tables/{table.name}.csv", table.csv_text(data_kind=data_kind))
    for figure in content.figures:
        yield File(f"{ASSETS}/figures/{figure.name}.svg", figure.standalone(data_kind))
    for file in content.files:
        yield file if isinstance(file, PrivateFile) else File(f"{ASSETS}/{file.path}", file.content)


def _render_section(
    templates: jinja2.Environment, name: str, section: Section, content: Content
) -> _PlacedSection:
    """Return a section as HTML, from its own template if it has one, with links to its tables."""
    shown_tables = [table.name for table in content.tables]
    sources = dict.fromkeys([*section.required_tables, *section.optional_tables, *shown_tables])
    template = templates.select_template([f"sections/{name}.html.j2", "section.html.j2"])
    body = template.render(
        content.values,
        tables=content.tables,
        figures=content.figures,
        terms=section.terms,
        downloads={
            table: table.replace("_", " ")
            for table in sources
            if len(section.tables.get(table, ()))
        },
    )
    shown = PageSection(
        content.title or section.title,
        [Markup(body)],
        name,
        fold="closed" if section.is_folded else "open",
        gist=content.gist,
    )
    return _PlacedSection(shown, content.pages or section.pages)


def _arrange_pages(inputs: ReportInputs, sections: list[_PlacedSection]) -> list[_Page]:
    """Return the pages that have a section: those of labels.yaml, then any others."""
    used_names = {_FRONT_PAGE}.union(*(section.pages for section in sections))
    names = [name for name in LABELS.pages if name in used_names]
    names += sorted(used_names - set(names))
    pages = []
    for name in names:
        label = LABELS.pages.get(name) or PageLabel(title=capitalize(name.replace("_", " ")))
        placed = [section for section in sections if name in section.pages]
        placed.sort(key=lambda section: section.pages[name])
        page_sections = [section for section, _ in placed]
        pages.append(_Page(name, label.title, inputs.terms.fill(label.description), page_sections))
    return pages


def _study_variables(inputs: ReportInputs) -> dict[str, object]:
    """Return the variables that every template can use."""
    samples = inputs.samples
    patients = set(samples.patient_id) if samples else set()
    if "splits" in inputs.tables:
        patients |= set(inputs.tables["splits"]["patient_id"])
    kind = inputs.terms.object_kind
    is_external = inputs.shown_experiment in inputs.study.external_models
    can_train_longer = not (is_external or inputs.is_linear_probe(inputs.shown_experiment))
    experiment = inputs.configured(inputs.shown_experiment)
    return {
        "data_kind": inputs.data_kind,
        "data_label": label_of(inputs.data_kind),
        "is_quick_run": experiment.settings.has_laptop_budget and can_train_longer,
        "configured_experiment": experiment,
        "terms": inputs.terms,
        "subject": _subject(inputs),
        "counts": inputs.terms.count(inputs.data_kind, len(samples or ()), len(patients)),
        "num_dropped": len(inputs.tables.get("dropped_samples", ())),
        "patient_count": format_count(len(patients), inputs.terms.patient),
        "chance_points": None if _only_segments(inputs) else _chance_points(len(patients)),
        "planned_accesses": _test_set_accesses(inputs, is_exploratory=False),
        "exploratory_accesses": _test_set_accesses(inputs, is_exploratory=True),
        "external_models": list(inputs.study.external_models),
        "has_imported_masks": bool(inputs.study.imported_models),
        "leakage": {run.experiment: run.attributes.get("leakage") for run in inputs.predictions},
        "links": inputs.links,
        "names_url": inputs.names_url,
        "volumes_url": inputs.volumes_url if inputs.has_private_volumes else None,
        "layers": legend_layers(inputs),
        "color_key": describe_colors(kind) if kind and inputs.predictions else "",
        "has_samples": bool(samples),
        "has_own_lesions": bool(samples and samples.has_own_lesions),
        "has_viewer": has_viewer(inputs),
        "has_small_images": samples is not None and max(samples.shape_vox) <= _SMALL_IMAGE_VOX,
        "has_whole_scans": bool(samples and samples.is_whole and has_three_planes(samples, 0)),
    }


def _subject(inputs: ReportInputs) -> dict[str, str]:
    """Return what the study is about: its data set, what was segmented, and by which network."""
    subject = {"Data set": inputs.study.source.title or inputs.study.source.kind}
    if inputs.structure_labels:
        kind = f" ({inputs.terms.object_kind})" if inputs.terms.object_kind else ""
        subject["Structure"] = name_structures(inputs.structure_labels) + kind
    experiment = inputs.shown_experiment
    if architecture := inputs.architecture_of(experiment):
        subject["Network"] = f"{architecture} (experiment “{experiment}”)"
    return subject


def _only_segments(inputs: ReportInputs) -> bool:
    """Return whether a study has masks, and no result that is a proportion, such as an accuracy."""
    return bool(inputs.structure_labels) and inputs.tables.keys().isdisjoint(_TABLES_OF_PROPORTIONS)


def _chance_points(num_patients: int) -> int | None:
    """Return by how many percentage points a proportion can be off by chance in a small study.

    This is half the width of the 95 % confidence interval of a proportion near 0.5. It is None if
    there are no patients, or at least `_FEW_PATIENTS`.
    """
    if not 0 < num_patients < _FEW_PATIENTS:
        return None
    standard_error = math.sqrt(0.5 * 0.5 / num_patients)
    return round(100 * _Z_95 * standard_error)


def _test_set_accesses(inputs: ReportInputs, *, is_exploratory: bool) -> list[str]:
    """Return a phrase for each exploratory access to the test set, or for each planned one."""
    if "test_set_accesses" not in inputs.tables:
        return []
    accesses = inputs.tables["test_set_accesses"].drop_duplicates("access").sort_values("access")
    return [
        f"access {row['access']} ({row['experiment']})"
        for row in python_rows(accesses)
        if bool(row["is_exploratory"]) == is_exploratory
    ]
