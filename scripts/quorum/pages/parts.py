"""The parts that every page is made of. `workflow/theme/parts.html.j2` has a macro for each."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, ClassVar, Literal, Self, TypeAlias

from markupsafe import Markup

from quorum.pages.private_names import PrivateNames
from quorum.pages.shared_folder import SHARED_FOLDER
from quorum.pages.tables import Table

if TYPE_CHECKING:
    # Matplotlib is slow to import, and some pages have no chart.
    from quorum.pages.figures import RenderedChart

Part: TypeAlias = (
    "str | Paragraph | Bullets | Table | Grid | CasePicture | Gallery | Details | OnlyPrivate"
)
"""A plain text is a paragraph, and is left out if it is empty. `Markup` is shown as it is."""


@dataclass(frozen=True)
class Paragraph:
    """A text that is a section's `answer`, stands out as a `callout`, or is only a `note`."""

    macro: ClassVar = "paragraph"
    text: str
    style: Literal["answer", "callout", "note", ""] = ""


@dataclass(frozen=True)
class Bullets:
    """A list of texts."""

    macro: ClassVar = "bullets"
    items: Sequence[str]


@dataclass(frozen=True)
class Grid:
    """Figures and small tables, side by side as far as they fit."""

    macro: ClassVar = "grid"
    figures: Sequence[RenderedChart] = ()
    tables: Sequence[Table] = ()


@dataclass(frozen=True)
class Details:
    """Parts that are hidden until their summary is clicked."""

    macro: ClassVar = "details"
    summary: str
    parts: Sequence[Part]


@dataclass(frozen=True)
class OnlyPrivate:
    """Parts that the page's shared copy lacks, such as the names of files, or links to them."""

    macro: ClassVar = "private"
    parts: Sequence[Part]


@dataclass(frozen=True)
class CasePicture:
    """A case's planes above its caption.

    Attributes:
        title: The case's name.
        planes: From `Picture.inline`, side by side.
        gist: A few words beside the title, such as its score.
        remarks: A line each, which names no patient and no file. Many are folded.
        warnings: Likewise, in bold. They may name files, so a shared page only counts them.
        parts: What follows, such as a table or close-ups.
        file: An SVG file to show instead of planes, relative to the page.
    """

    macro: ClassVar = "case_picture"
    title: str
    planes: Sequence[Markup] = ()
    gist: str = ""
    remarks: Sequence[str] = ()
    warnings: Sequence[str] = ()
    parts: Sequence[Part] = ()
    file: str = ""

    def with_pseudonyms(self, names: PrivateNames) -> Self:
        """Return it with pseudonyms in its title, its planes' tooltips and its warnings."""
        return replace(
            self,
            title=names.of(self.title),
            planes=[names.in_picture(plane) for plane in self.planes],
            warnings=[names.in_text(warning) for warning in self.warnings],
        )


@dataclass(frozen=True)
class Gallery:
    """Cases side by side.

    Attributes:
        cases: In their order.
        width_rem: The least width of a case with one plane.
        colors: A key of the contours' colours, by name.
        style: Its classes in report.css. `close-ups` are small, the contours of `scored` cases are
            thick, and a case's `findings` have a quarter of its width each.
    """

    macro: ClassVar = "gallery"
    cases: Sequence[CasePicture]
    width_rem: float = 15
    colors: Mapping[str, str] = field(default_factory=dict)
    style: Literal["", "scored", "close-ups", "scored close-ups", "findings"] = ""

    @property
    def is_3d(self) -> bool:
        """Whether a case has several planes."""
        return any(len(case.planes) > 1 for case in self.cases)


@dataclass(frozen=True)
class PageSection:
    """Parts under a heading.

    Attributes:
        title: The heading; may be empty.
        parts: In their order. A section without any is left out.
        name: Its anchor.
        fold: Whether it can be folded, and if so, how it starts.
        gist: Its main result in a few words, beside the title of a section that can be folded.
    """

    title: str
    parts: Sequence[Part]
    name: str = ""
    fold: Literal["never", "open", "closed"] = "never"
    gist: str = ""

    def grids(self) -> Iterator[Grid]:
        """Yield its figures and tables, without those of its cases."""
        return _grids(self.parts)


def link_tables(files: Iterable[str]) -> OnlyPrivate:
    """Return a paragraph with links to some tables beside the page, which have real names."""
    links = [Markup('<a href="{0}">{0}</a>').format(name) for name in files]
    text = Markup("Tables: {}. To pass this page on, send only the folder <code>{}</code>.")
    return OnlyPrivate([Paragraph(text.format(Markup(", ").join(links), SHARED_FOLDER))])


def warning_paragraphs(warnings: Iterable[str], names: PrivateNames) -> list[Paragraph]:
    """Return a paragraph with pseudonyms for each warning, a sentence without a full stop."""
    warning = Markup("<strong>Warning:</strong> {}.")
    return [Paragraph(warning.format(names.in_text(text))) for text in warnings]


def excluded_section(
    title: str,
    noun: str,
    cases: Iterable[tuple[str, str, str]],
    names: PrivateNames | None = None,
) -> PageSection:
    """Return the section `excluded`, with each case's name, reason and detail.

    With `names`, it has pseudonyms, and withholds the details.
    """
    rows = []
    for name, reason, detail in cases:
        row = {noun: name, "reason": reason, "detail": detail}
        if names:
            row[noun] = names.of(name)
            row["detail"] = names.withhold(detail, f"detail of {row[noun]}")
        rows.append(row)
    parts = [Table.of_texts("", title, rows)] if rows else []
    return PageSection(f"{title}: {len(rows)}", parts, "excluded")


def _grids(parts: Iterable[Part]) -> Iterator[Grid]:
    for part in parts:
        if isinstance(part, Grid):
            yield part
        elif isinstance(part, Table):
            yield Grid(tables=[part])
        elif isinstance(part, Details):
            yield from _grids(part.parts)
