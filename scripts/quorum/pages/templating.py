"""Jinja templates. They arrange what Python has computed."""

import functools
import re
from collections.abc import Callable, Sequence
from pathlib import Path

import jinja2
from markupsafe import Markup

from quorum import __version__
from quorum.core.many_structures import MAX_LISTED, NUM_WORST
from quorum.core.paths import THEME
from quorum.core.terminal import printable, printable_lines
from quorum.pages.formatting import format_count, format_number, slug

_STYLE_SHEETS = ("report.css", "contours.css", "charts.css")
_TAG_START = re.compile(r"<(?=[A-Za-z/!?])")
_LINK_DEFINITION = re.compile(r"^(\s*\[[^]]*)\]:")


def open_templates(
    folders: Path | Sequence[Path], *, is_html: bool, **filters: Callable[..., object]
) -> jinja2.Environment:
    """Return the templates of some folders, and of `workflow/theme`, with any further filters.

    An undefined name is an error. Names come from files, so every value that isn't `Markup` is
    escaped: in HTML, and in templates named `*.md.j2`. There, table cells need the filter `cell`.
    """
    own_folders = [folders] if isinstance(folders, Path) else folders
    templates = jinja2.Environment(
        loader=jinja2.FileSystemLoader([*own_folders, THEME]),
        autoescape=is_html,
        finalize=_printable_value if is_html else _markdown_value,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    templates.globals.update(MAX_LISTED=MAX_LISTED, NUM_WORST=NUM_WORST)
    templates.globals.update(version=__version__, read_style=read_style)
    # The variables of parts.html.j2.
    templates.globals.update(assets="", is_interactive=False, is_shared=False)
    templates.filters.update(number=format_number, counted=format_count, slug=slug)
    templates.filters.update(cell=_markdown_cell, **filters)
    return templates


def render_texts(path: Path, **values: object) -> dict[str, Markup]:
    """Return the running texts of a page, by name: each `{% set name %}` block of a template."""
    template = _html_templates(path.parent).get_template(path.name)
    variables = vars(template.make_module(values))
    return {name: text.strip() for name, text in variables.items() if isinstance(text, Markup)}


def render_fragment(template: str, **values: object) -> Markup:
    """Return a small template of `workflow/theme`, such as that of a picture, filled in."""
    return Markup(_html_templates(THEME).get_template(template).render(values))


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
def _html_templates(folder: Path) -> jinja2.Environment:
    return open_templates(folder, is_html=True)
