"""Parse one XML file of LIDC-IDRI: a message holds reading sessions, which hold marks.

The file is untrusted: document types, and thus all entities, are refused before the tree is built,
and depth is limited, as size is by `xml_files`. (defusedxml does the same with Python callbacks,
which takes twice as long for the collection's 5.4 million elements.)

Source: the LIDC XML schema; Armato et al. 2011, doi 10.1118/1.3528204.
"""

import re
from collections.abc import Sequence
from typing import NamedTuple, NoReturn
from xml.etree import ElementTree
from xml.etree.ElementTree import Element
from xml.parsers import expat

from quorum.chest.rating_scales import RATINGS
from quorum.core.errors import reading
from quorum.data.datasets.lidc.ratings import lidc_name

CT_ROOT = "LidcReadMessage"
_CHEST_FILM_ROOT = "IdriReadMessage"
_NAMESPACE = "{http://www.nih.gov}"

# The collection's files are 6 levels deep.
_MAX_DEPTH = 16
# No CT of the collection has more than 1024 rows; far larger numbers would only waste memory.
_MAX_PIXEL_INDEX = 8192
# The longest contour of the collection has 373.
_MAX_POINTS = 4096
_MAX_ABS_Z_MM = 1e5

_INTEGER = re.compile(r"[+-]?\d+")
_PARSE_ERRORS = (expat.ExpatError, ElementTree.ParseError, ValueError, LookupError)


class Roi(NamedTuple):
    """A contour or a point as the file has it. Tuples make equal ones compare equal."""

    z_mm: float
    is_inclusion: bool
    rows: tuple[int, ...]
    columns: tuple[int, ...]


class UnreadableRoi(NamedTuple):
    """A `roi` that can't be used: why, and its z as the file spells it."""

    reason: str
    z_text: str


class XmlMark(NamedTuple):
    """One `unblindedReadNodule` or `nonNodule` of a session.

    Attributes:
        is_nodule: Whether it is an `unblindedReadNodule`.
        position: Its number among the session's marks of that element, from 1.
        mark_id: The name that the reader gave it.
        ratings: By name; a text if it isn't an integer. Empty if the reader gave none.
        rois: Its contours or points.
    """

    is_nodule: bool
    position: int
    mark_id: str
    ratings: dict[str, int | str]
    rois: tuple[Roi | UnreadableRoi, ...]

    @property
    def readable_rois(self) -> list[Roi]:
        """Those of the `rois` that could be read."""
        return [roi for roi in self.rois if isinstance(roi, Roi)]


class Session(NamedTuple):
    """One `readingSession`: its number in the file from 1, the reader's published name, marks."""

    number: int
    reader: str
    marks: tuple[XmlMark, ...]


class Message(NamedTuple):
    """One XML file.

    Attributes:
        name: The file's name.
        root: The name of its root element.
        message_uid: The UID of the file itself.
        series_uid: The series that was read.
        sessions: The reading sessions.
        reason: Empty for the reading of a CT series. Otherwise it has no sessions, and this says
            why: `chest_film`, `unknown_root`, `unknown_namespace` or `no_series_uid`.
    """

    name: str
    root: str
    message_uid: str
    series_uid: str = ""
    sessions: tuple[Session, ...] = ()
    reason: str = ""


def parse_message(name: str, content: bytes) -> Message:
    """Parse one XML file.

    Raises:
        InputError: If it isn't well-formed, declares a document type, or is nested too deeply.
    """
    root = _parse_safely(name, content)
    root_name = root.tag.rpartition("}")[2]
    message = Message(name, root_name, message_uid=root.get("uid", ""))
    if root_name == _CHEST_FILM_ROOT:
        return message._replace(reason="chest_film")
    if root_name != CT_ROOT:
        return message._replace(reason="unknown_root")
    if root.tag != _NAMESPACE + root_name:
        return message._replace(reason="unknown_namespace")
    series_uid = _text_at(root, "ResponseHeader/SeriesInstanceUid")
    if not series_uid:
        return message._replace(reason="no_series_uid")
    numbered_elements = enumerate(_children(root, "readingSession"), start=1)
    sessions = tuple(_parse_session(number, element) for number, element in numbered_elements)
    return message._replace(series_uid=series_uid, sessions=sessions)


def _parse_safely(name: str, content: bytes) -> Element:
    """Return the root element of untrusted XML, after a first pass that refuses entities."""
    guard = expat.ParserCreate()
    guard.StartDoctypeDeclHandler = _refuse_document_type
    guard.EntityDeclHandler = _refuse_document_type
    fix = (
        "download LIDC-IDRI's XML annotations from TCIA again, because this copy is truncated or "
        "has been altered"
    )
    with reading(name, "a complete, well-formed XML file of LIDC", fix, _PARSE_ERRORS):
        guard.Parse(content, True)
        root = ElementTree.fromstring(content)
        if _is_too_deep(root):
            raise ValueError(f"it is nested deeper than {_MAX_DEPTH} levels")
    return root


def _is_too_deep(root: Element) -> bool:
    """Return whether any element lies `_MAX_DEPTH` levels below the root."""
    level = [root]
    for _ in range(_MAX_DEPTH):
        level = [child for element in level for child in element]
    return bool(level)


def _refuse_document_type(*_: object) -> NoReturn:
    raise ValueError(
        "it declares a document type (DOCTYPE), which is refused because it can be used for attacks"
    )


def _parse_session(number: int, session: Element) -> Session:
    """Return a `readingSession` with its marks: first the nodules, then the non-nodules."""
    nodules = [
        XmlMark(
            is_nodule=True,
            position=position,
            mark_id=_text_at(element, "noduleID"),
            ratings=_parse_ratings(element),
            rois=tuple(_parse_roi(roi) for roi in _children(element, "roi")),
        )
        for position, element in enumerate(_children(session, "unblindedReadNodule"), start=1)
    ]
    non_nodules = [
        XmlMark(
            is_nodule=False,
            position=position,
            mark_id=_text_at(element, "nonNoduleID"),
            ratings=_parse_ratings(element),
            # It has no `roi`, but holds its one point itself.
            rois=(_parse_roi(element),),
        )
        for position, element in enumerate(_children(session, "nonNodule"), start=1)
    ]
    return Session(number, _text_at(session, "servicingRadiologistID"), (*nodules, *non_nodules))


def _parse_ratings(mark: Element) -> dict[str, int | str]:
    """Return a mark's nine ratings by name; empty if it has none. A non-integer stays a text."""
    characteristics = mark.find(f"{_NAMESPACE}characteristics")
    if characteristics is None or len(characteristics) == 0:
        return {}
    texts = {rating: _text_at(characteristics, lidc_name(rating)) for rating in RATINGS}
    return {name: int(text) if _INTEGER.fullmatch(text) else text for name, text in texts.items()}


def _parse_roi(roi: Element) -> Roi | UnreadableRoi:
    """Return the contour or point in an element, or why it can't be read."""
    z_text = _text_at(roi, "imageZposition")
    try:
        z_mm = float(z_text)
        columns = [int(x.text or "") for x in roi.iter(f"{_NAMESPACE}xCoord")]
        rows = [int(y.text or "") for y in roi.iter(f"{_NAMESPACE}yCoord")]
    except ValueError:
        return UnreadableRoi("coordinate_is_no_number", z_text)
    if fault := _fault_of_points(z_mm, rows, columns):
        return UnreadableRoi(fault, z_text)
    is_inclusion = _text_at(roi, "inclusion").upper() != "FALSE"
    return Roi(z_mm, is_inclusion, tuple(rows), tuple(columns))


def _fault_of_points(z_mm: float, rows: Sequence[int], columns: Sequence[int]) -> str | None:
    """Return the reason in `xml_remarks` for which a contour can't be used; None if it can."""
    # Written this way, it catches nan too.
    if not abs(z_mm) < _MAX_ABS_Z_MM:
        return "coordinate_is_no_number"
    if not rows or len(rows) != len(columns):
        return "no_points"
    if len(rows) > _MAX_POINTS:
        return "too_many_points"
    indices = [*rows, *columns]
    if min(indices) < 0 or max(indices) > _MAX_PIXEL_INDEX:
        return "point_outside_the_image"
    return None


def _children(element: Element, tag: str) -> list[Element]:
    return element.findall(_NAMESPACE + tag)


def _text_at(element: Element, path: str) -> str:
    """Return the stripped text at a path such as `a/b`; empty if it is missing."""
    full_path = "/".join(_NAMESPACE + tag for tag in path.split("/"))
    return element.findtext(full_path, default="").strip()
