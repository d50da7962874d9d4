"""The report's Jinja environment, and its own scripts and style sheets."""

import re

import jinja2
from markupsafe import Markup, escape

from quorum.core import advice
from quorum.pages.formatting import capitalize
from quorum.pages.templating import open_templates
from quorum.results.report import ASSETS
from quorum.results.report.folders import REPORT_TEMPLATES, report_template_folders


def report_templates() -> jinja2.Environment:
    """Return the report's templates, with those of the extensions."""
    templates = open_templates(
        report_template_folders(), is_html=True, bold=_bold, code=_code, sentence=capitalize
    )
    templates.globals.update(assets=ASSETS, is_interactive=True, advice=advice)
    return templates


def read_asset(name: str) -> str:
    """Return a style sheet or script of `workflow/report`."""
    return (REPORT_TEMPLATES / name).read_text(encoding="utf-8")


def _bold(text: str) -> Markup:
    """Return text as HTML, with **these words** in bold."""
    return Markup(re.sub(r"\*\*(.+?)\*\*", r"<b>\1</b>", str(escape(text))))


def _code(text: str) -> Markup:
    """Return text as HTML, with `these words` as code."""
    return Markup(re.sub(r"`(.+?)`", r"<code>\1</code>", str(escape(text))))
