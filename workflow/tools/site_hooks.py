"""MkDocs hooks that let the pages link to any file of the repository.

Such links work where the repository is browsed. For the site, the documents that are next to their
code become pages too, as do the tables' schemas. A link to any other file becomes plain text.
"""

import logging
import posixpath
import re
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page
from write_reference import schema_page

from quorum.core.table_schemas import schema_paths

_PROJECT = Path(__file__).resolve().parents[2]
_PAGE_BY_DOCUMENT = {
    "CHANGELOG.md": "changelog.md",
    "CONTRIBUTING.md": "contributing.md",
    "workflow/extensions/ct_reader/pretrained/card.md": "model-card.md",
    "workflow/profiles/README.md": "guides/cloud.md",
    **{
        readme.relative_to(_PROJECT).as_posix(): f"extensions/{readme.parent.name}.md"
        for readme in _PROJECT.glob("workflow/extensions/*/README.md")
    },
}
_PAGE_BY_SCHEMA = {
    path.relative_to(_PROJECT).as_posix(): f"reference/schemas/{name}.md"
    for name, path in schema_paths().items()
    if path.is_relative_to(_PROJECT)
}
_PAGE_BY_FILE = _PAGE_BY_DOCUMENT | _PAGE_BY_SCHEMA
_DOCUMENT_BY_PAGE = {page: document for document, page in _PAGE_BY_DOCUMENT.items()}
_RELATIVE_LINK = re.compile(r"\[(?P<text>[^\]]+)\]\((?P<path>[\w./-]+)(?P<anchor>#[\w.-]+)?\)")
# A warning below this name fails a strict build.
_LOG = logging.getLogger("mkdocs.hooks")


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """MkDocs hook: add the documents from outside `docs`, and the schemas, as pages."""
    for document, page in _PAGE_BY_DOCUMENT.items():
        files.append(File.generated(config, page, abs_src_path=str(_PROJECT / document)))
    for page in _PAGE_BY_SCHEMA.values():
        text = schema_page(Path(page).stem)
        files.append(
            File.generated(config, page, content=text, inclusion=InclusionLevel.NOT_IN_NAV)
        )
    return files


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """MkDocs hook: return a page's Markdown with its relative links adapted to the site.

    A link to a file of the site is pointed at that file. Any other relative link becomes plain
    text, with a warning if its target doesn't exist in the repository.
    """
    page_path = page.file.src_uri
    # A document is a path in the repository, where links are written; a page is one on the site.
    document = _DOCUMENT_BY_PAGE.get(page_path, f"docs/{page_path}")

    def rewrite(link: re.Match[str]) -> str:
        target = posixpath.normpath(posixpath.join(posixpath.dirname(document), link["path"]))
        target_page = _PAGE_BY_FILE.get(target, target.removeprefix("docs/"))
        if files.get_file_from_path(target_page):
            path = posixpath.relpath(target_page, posixpath.dirname(page_path) or ".")
            return f"[{link['text']}]({path}{link['anchor'] or ''})"
        if not (_PROJECT / target).exists():
            _LOG.warning("%s links to %s, which doesn't exist", document, target)
        return link["text"]

    return _RELATIVE_LINK.sub(rewrite, markdown)
