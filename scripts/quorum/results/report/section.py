"""The interface of a section of the report.

A section is a class in a module of `report/sections`, of Quorum or of an extension:

    @SECTIONS.register
    class Boxes(Section):
        title = "Boxes"
        pages = {"models": 5}
        required_tables = ("box_scores",)

        def build(self) -> Content:
            return Content(tables=[self.table("boxes", self.tables["box_scores"])])

The caption and headings of its tables are in `tables.yaml`. For running text, add a template
`sections/<module>.html.j2` that extends `section.html.j2`. Both are in one of the
`quorum.results.report.folders.report_template_folders`.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import ClassVar, NamedTuple

import pandas as pd

from quorum.pages.figures import RenderedChart
from quorum.pages.formatting import Record
from quorum.pages.tables import Table
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.labels import LIDC_TERMS
from quorum.results.report.tables import labelled_table


class File(NamedTuple):
    """A file to write, with its path relative to its folder."""

    path: str
    content: str | bytes


class PrivateFile(File):
    """A file of the private folder of volumes, which lies outside the report."""

    __slots__ = ()


@dataclass(frozen=True)
class Content:
    """What a section shows.

    Attributes:
        gist: The main result in a few words, shown beside the title.
        tables: Shown after the figures, and offered as CSV.
        figures: Shown first, and offered as SVG.
        values: The variables of the section's template.
        files: Further files for the report's assets. A generator keeps them out of memory.
        title: Replaces the section's title.
        pages: Replaces the section's pages.
        linked_samples: The samples whose cards its template links to, apart from those in tables.
    """

    gist: str = ""
    tables: Sequence[Table] = ()
    figures: Sequence[RenderedChart] = ()
    values: Mapping[str, object] = field(default_factory=dict)
    files: Iterable[File] = ()
    title: str = ""
    pages: Mapping[str, int] | None = None
    linked_samples: Sequence[str] = ()


class Section(ABC):
    """A part of one or several pages.

    Attributes:
        title: Its heading.
        pages: The pages that show it, each with its position there; lower comes first.
        required_tables: The schemas without whose tables the section is left out.
        optional_tables: Those that it also reads, if the study has them.
        depends_on_images: False if it is about real patients or about the run, even if the images
            are simulated. Then it doesn't carry their label.
        is_folded: Whether it starts folded, as reference tables do. A page's first never does.
        inputs: Everything that the report reads.
        tables: The study's tables by schema.
        terms: What to call samples, patients and readers.
    """

    title: ClassVar[str]
    pages: ClassVar[Mapping[str, int]]
    required_tables: ClassVar[tuple[str, ...]] = ()
    optional_tables: ClassVar[tuple[str, ...]] = ()
    depends_on_images: ClassVar[bool] = True
    is_folded: ClassVar[bool] = False

    def __init__(self, inputs: ReportInputs) -> None:
        self.inputs = inputs
        self.tables = inputs.tables
        self.terms = inputs.terms if self.depends_on_images else LIDC_TERMS

    @abstractmethod
    def build(self) -> Content | None:
        """Return what to show, or None if there is nothing."""

    def table(
        self, name: str, rows: pd.DataFrame | Sequence[Record], **placeholders: object
    ) -> Table:
        """Return a table with the caption and headings of an entry in `tables.yaml`."""
        return labelled_table(name, rows, self.terms, **placeholders)
