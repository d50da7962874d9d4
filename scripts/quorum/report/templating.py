"""Jinja templates. They arrange what Python has computed."""

import functools
from collections.abc import Callable, Sequence
from pathlib import Path

import jinja2
from markupsafe import Markup, escape

from quorum import __version__
from quorum.report import REPORT_TEMPLATES, report_template_folders
from quorum.report.formatting import capitalize, format_number, slug

ASSETS = "assets"
"""The report's folder for everything but its pages."""

DATA_WARNINGS = {"phantom": "PHANTOM DATA", "pasted": "PASTED NODULES"}
"""What every table and picture says, by the kind of its images."""


def open_templates(
    folders: Path | Sequence[Path], *, is_html: bool, **filters: Callable[..., object]
) -> jinja2.Environment:
    """Return the templates of some folders, with the filter `number` and any further ones.

    An undefined name is an error. In HTML, all text is escaped.
    """
    templates = jinja2.Environment(
        loader=jinja2.FileSystemLoader(folders),
        autoescape=is_html,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    templates.filters.update(number=format_number, **filters)
    return templates


def report_templates() -> jinja2.Environment:
    """Return the report's templates, with those of the extensions."""
    templates = open_templates(
        report_template_folders(), is_html=True, bold=_bold, slug=slug, sentence=capitalize
    )
    templates.globals.update(version=__version__, assets=ASSETS)
    return templates


def render_fragment(template: str, **values: object) -> Markup:
    """Return a small template of the report, such as that of a picture, filled in."""
    return Markup(_fragment_templates().get_template(template).render(values))


@functools.cache
def read_asset(name: str) -> str:
    """Return a style sheet or script of `workflow/report`."""
    return (REPORT_TEMPLATES / name).read_text(encoding="utf-8")


# Cached, because a report renders thousands of fragments.
_fragment_templates = functools.cache(report_templates)


def _bold(text: str) -> Markup:
    """Return text as HTML, with **these words** in bold."""
    html = Markup()
    # "a **b** c" splits into "a ", "b" and " c": the parts at odd positions are bold.
    for position, part in enumerate(escape(text).split("**")):
        html += Markup("<b>{}</b>").format(part) if position % 2 else part
    return html
