"""Build the pages from their sections: templates, style, figures, tables and assets."""

from pathlib import Path

import jinja2
import pandas as pd
from markupsafe import Markup, escape

from quorum import __version__
from quorum.core.errors import InputError
from quorum.core.files import write_whole_folder
from quorum.core.tables import csv_text
from quorum.report import LOOK, SECTIONS, viewer
from quorum.report.svg import MARKS, open_templates
from quorum.report.tables import records
from quorum.report.words import WORDS, count_words, slug

ASSETS = "assets"
# ASSUME: below 50 patients, the 95 % confidence interval of a proportion near 0.5 is wider than 28
# points (normal approximation), too wide to tell most models apart.
FEW_PATIENTS = 50
SMALL_VOX = 48  # images up to this size are shown small, with visible pixels


def environment(named=str, measured=str) -> jinja2.Environment:
    """Return the pages' templates; the filters give texts the data set's own words and units."""
    filters = {"bold": bold, "slug": slug, "named": named, "measured": measured}
    templates = open_templates(LOOK, is_html=True, **filters)
    templates.globals |= {"version": __version__, "assets": ASSETS}
    return templates


def bold(text: str) -> Markup:
    """Return text as HTML, with **these words** in bold."""
    parts = escape(text).split("**")
    return Markup("").join(
        Markup("<b>{}</b>").format(part) if k % 2 else part for k, part in enumerate(parts)
    )


def make_sections(inputs) -> dict:
    """Return all sections with content for this run, by name: module and content."""
    found = {}
    for name in SECTIONS.files():
        module = SECTIONS.load(name)
        missing = {"TITLE", "PLACES", "NEEDS", "section"} - set(vars(module))
        if missing:
            raise InputError(
                f"the report's section {name} has no {', '.join(sorted(missing))}",
                "the names listed in scripts/quorum/report/__init__.py",
                "add it to that file",
            )
        content = module.section(inputs) if set(module.NEEDS) <= set(inputs.tables) else None
        if content is not None:
            found[name] = (module, content)
    return found


def make_pages(sections: dict) -> list:
    """Return the pages that have sections, in reading order."""
    places = {"index": []}
    for name, (module, _) in sections.items():
        for page, place in module.PLACES.items():
            places.setdefault(page, []).append((place, name))
    known = [name for name in WORDS["pages"] if name in places]
    pages = []
    for name in known + sorted(set(places) - set(known)):
        title, about = WORDS["pages"].get(name, (name.replace("_", " ").capitalize(), ""))
        names = [section for _, section in sorted(places[name])]
        pages.append({"name": name, "title": title, "about": about, "sections": names})
    return pages


def describe_run(inputs) -> dict:
    """Return the variables for every page."""
    patients = set(inputs.samples.patient_id) if inputs.samples else set()
    if "splits" in inputs.tables:
        patients |= set(inputs.tables["splits"]["patient_id"])
    looks = inputs.tables.get("looks", pd.DataFrame(columns=["look"])).drop_duplicates("look")
    return {
        "data_kind": inputs.data_kind,
        "is_phantom": inputs.data_kind == "phantom",
        "is_test": inputs.settings.get("compare_with_readers", {}).get("opens_test_set"),
        "is_first": inputs.settings.get("make_samples", {}).get("max_megavoxels"),
        "looks": records(looks.sort_values("look")),
        "owners": inputs.owners,
        # Columns that say nothing new if every sample is its own owner.
        "repeated": ("patient_id", "num_patients") if inputs.owner == inputs.noun else (),
        "counts": inputs.count(len(inputs.samples or ()), len(patients)),
        "num_dropped": len(inputs.tables.get("dropped_samples", ())),
        "num_owners": count_words(len(patients), inputs.owner),
        "chance_points": 98 / len(patients) ** 0.5 if 0 < len(patients) < FEW_PATIENTS else None,
        "links": inputs.links,
        "has_viewer": viewer.can_open(inputs),
        "is_small": inputs.samples is not None and max(inputs.samples.shape_vox) <= SMALL_VOX,
    }


def render(inputs):
    """Yield every file of the report: its path in the folder, and text or bytes.

    Pages come last, index.html last of all.
    """
    run = describe_run(inputs)

    def named(text: str) -> str:
        # Readers outlined nodules of patients, even if the images are phantoms.
        return text if run["is_real"] else inputs.named(text)

    templates = environment(named, inputs.measured)
    # Globals are visible to all templates and macros.
    templates.globals["run"] = run
    sections = make_sections(inputs)
    pages = make_pages(sections)
    for name, frame in inputs.tables.items():
        frame = frame if "data_kind" in frame else frame.assign(data_kind=run["data_kind"])
        yield f"{ASSETS}/data/{name}.csv", csv_text(frame)
    style = [(LOOK / f"{name}.css").read_text("utf-8") for name in ("report", "outlines", "charts")]
    yield f"{ASSETS}/report.css", "".join(style)
    yield f"{ASSETS}/report.js", (LOOK / "report.js").read_text(encoding="utf-8")
    shown, layers = {}, []
    for name, (module, content) in sections.items():
        template = templates.select_template([f"sections/{name}.html.j2", "section.html.j2"])
        run["is_real"] = getattr(module, "IS_REAL", False)
        kind = "none" if run["is_real"] else inputs.data_kind
        yield from asset_files(content, kind)
        run["tag"] = MARKS.get(kind, "")
        drawn = (*module.NEEDS, *getattr(module, "USES", ()), *(one.name for one in content.tables))
        data = [one for one in dict.fromkeys(drawn) if one in inputs.tables]
        body = Markup(template.render(vars(content), data=data))
        title = named(content.title or module.TITLE)
        shown[name] = {"title": title, "gist": named(content.gist), "body": body}
        layers += content.values.get("layers", [])
    run["is_real"] = False
    for page in reversed(pages):
        words = {"page": page, "pages": pages, "sections": shown, "layers": layers}
        yield f"{page['name']}.html", templates.get_template("page.html.j2").render(words)


def asset_files(content, data_kind: str):
    """Yield a section's tables, figures and other files."""
    chart_style = (LOOK / "charts.css").read_text(encoding="utf-8")
    for table in content.tables:
        yield f"{ASSETS}/tables/{table.name}.csv", table.csv_text(data_kind)
    for figure in content.figures:
        yield f"{ASSETS}/figures/{figure.name}.svg", figure.standalone(chart_style, data_kind)
    for name, file in content.files:
        yield f"{ASSETS}/{name}", file


def write_report(inputs, folder) -> int:
    """Write the complete report or nothing; return its number of files."""
    num_files = 0
    with write_whole_folder(folder) as temporary:
        for name, content in render(inputs):
            path = Path(temporary, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content if isinstance(content, bytes) else content.encode())
            num_files += 1
    return num_files
