"""The page that a command writes: a header above sections, in one HTML file."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from quorum.core.files import write_text
from quorum.pages.parts import PageSection, Part
from quorum.pages.private_names import PrivateNames
from quorum.pages.shared_folder import SHARED_FOLDER, write_with_shared_copy
from quorum.pages.templating import render_fragment


@dataclass(frozen=True)
class Page:
    """What `workflow/theme/skeleton.html.j2` shows.

    Attributes:
        title: Its heading.
        lead: A sentence or two below it.
        sections: In their order.
        header: Parts between the lead and the sections.
        names: Those whose pseudonyms are in its parts. Their private script is written beside it,
            outside the shared folder.
        has_downloads: Whether its figures and named tables are also written to the folders
            `figures` and `tables`, and linked.
        is_sealed: Whether the browser may run no script, and load no file. This is for a page with
            pictures from an untrusted folder.
    """

    title: str
    lead: str
    sections: Sequence[PageSection]
    header: Sequence[Part] = ()
    names: PrivateNames | None = None
    has_downloads: bool = False
    is_sealed: bool = False

    def html(self, *, is_shared: bool = False) -> str:
        """Return it as HTML, with its styles. If it is shared, it lacks what is private."""
        assets = "." if self.has_downloads else ""
        return render_fragment("skeleton.html.j2", page=self, assets=assets, is_shared=is_shared)

    def write(self, folder: Path, shared: Page | None = None) -> None:
        """Write index.html, with the files that it needs, into a folder and its shared folder.

        If it has real names, `shared` must be its version with pseudonyms.
        """
        write_text(folder / "index.html", self.html())
        write_text(folder / SHARED_FOLDER / "index.html", (shared or self).html(is_shared=True))
        if self.names:
            self.names.write_script(folder)
        if self.has_downloads:
            self._write_downloads(folder)

    def _write_downloads(self, folder: Path) -> None:
        for grid in (grid for section in self.sections for grid in section.grids()):
            for figure in grid.figures:
                write_with_shared_copy(folder, f"figures/{figure.name}.svg", figure.for_print())
            for table in grid.tables:
                if table.name and table.rows:
                    write_with_shared_copy(folder, f"tables/{table.name}.csv", table.csv_text())
