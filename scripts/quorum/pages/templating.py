"""Jinja templates. They arrange what Python has computed."""

import functools
import re
from collections.abc import Callable, Sequence
from pathlib import Path

import jinja2
from markupsafe import Markup

from quorum.core.many_structures import MAX_LISTED, NUM_WORST
from quorum.core.paths import THEME
from quorum.core.terminal import printable, printable_lines
from quorum.pages.formatting import format_number

_STYLE_SHEETS = ("report.css", "contours.css", "charts.css")
_TAG_START = re.compile(r"<(?=[A-Za-z/!?])")
_LINK_DEFINITION = re.compile(r"^(\s*\[[^]]*)\]:")


def open_templates(
    folders: Path | Sequence[Path], *, is_html: bool, **filters: Callable[..., object]
) -> jinja2.Environment:
    """Return the templates of some folders, with the filter `number` and any further ones.

    An undefined name is an error. Names come from files, so every value that isn't `Markup` is
    escaped: in HTML, and in templates named `*.md.j2`. There, table cells need the filter `cell`.
    """
    templates = jinja2.Environment(
        loader=jinja2.FileSystemLoader(folders),
        autoescape=is_html,
        finalize=_printable_value if is_html else _markdown_value,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    templates.globals.update(MAX_LISTED=MAX_LISTED, NUM_WORST=NUM_WORST)
    templates.filters.update(number=format_number, cell=_markdown_cell, **filters)
    return templates


@functools.cache
def index_template(folder: Path) -> jinja2.Template:
    """Return a folder's index.html.j2, compiled only once."""
    return open_templates(folder, is_html=True).get_template("index.html.j2")


def render_fragment(template: str, **values: object) -> Markup:
    """Return a small template of `workflow/theme`, such as that of a picture, filled in."""
    return Markup(_fragment_templates().get_template(template).render(values))


@functools.cache
def read_style(*names: str) -> Markup:
    """Return style sheets of `workflow/theme`, joined; by default all that a page needs."""
    sheets = [(THEME / name).read_text(encoding="utf-8") for name in names or _STYLE_SHEETS]
    return Markup("".join(sheets))


def _printable_value(value: object) -> object:
    is_plain_text = isinstance(value, str) and not isinstance(value, Markup)
    return printable_lines(str(value)) if is_plain_text else value


@jinja2.pass_context
def _markdown_value(context: jinja2.runtime.Context, value: object) -> object:
    """Return a value as one line that makes no tag, link or image in Markdown."""
    if isinstance(value, Markup) or not (context.name or "").endswith(".md.j2"):
        return value
    text = _TAG_START.sub("&lt;", printable(str(value)))
    text = text.replace("](", "&#93;(")
    return _LINK_DEFINITION.sub(r"\1&#93;:", text)


def _markdown_cell(value: object) -> str:
    return str(value).replace("|", "&#124;")


# Cached, because a report renders thousands of fragments.
@functools.cache
def _fragment_templates() -> jinja2.Environment:
    return open_templates(THEME, is_html=True)
