"""Parse one XML file of LIDC-IDRI into plain tuples: message, sessions, nodules, points.

The file is untrusted: document types, and thus all entities, are refused before the tree is built,
and depth is limited, as size is by `xml_files`. (defusedxml does the same with Python callbacks,
which takes twice as long for the collection's 5.4 million elements.)
Source: the LIDC XML schema, http://www.nih.gov; Armato et al. 2011, doi 10.1118/1.3528204.
"""

import re
import xml.etree.ElementTree as ElementTree
from typing import NamedTuple
from xml.parsers import expat

from quorum.core.errors import reading
from quorum.datasets.lidc.ratings import RATINGS
from quorum.images.contours import Contour

NAMESPACE = "{http://www.nih.gov}"
READ, CHEST_FILM = "LidcReadMessage", "IdriReadMessage"
MAX_DEPTH = 16  # the collection's depth is 6
# No CT of the collection has more than 1024 rows; far larger numbers would only waste memory.
MAX_PIXEL = 8192
MAX_POINTS = 4096  # the longest outline of the collection has 373
NUMBER = re.compile(r"[+-]?\d+")
INVALID = (expat.ExpatError, ElementTree.ParseError, ValueError, LookupError)
TAG_OF = {"internal_structure": "internalStructure"}


class Mark(NamedTuple):
    """One `unblindedReadNodule` or `nonNodule` of a session.

    `position` numbers a session's marks of one kind from 1, in the file's order. `ratings` are
    integers, or texts that are no numbers, by the names of RATINGS; empty if the reader gave none.
    `outlines` has an Contour, or why there is none and its z, for each `roi`.
    """

    is_nodule: bool
    position: int
    mark_id: str
    ratings: dict
    outlines: tuple


class Session(NamedTuple):
    """One `readingSession`: its number in the file from 1, the reader's published name, marks."""

    number: int
    reader: str
    marks: tuple


class Message(NamedTuple):
    """One file: name, root (local name), series_uid, message_uid, sessions, and why it's unused."""

    name: str
    root: str
    series_uid: str
    message_uid: str
    sessions: tuple
    reason: str


def parse_message(name: str, data: bytes) -> Message:
    """Return one XML file as a Message.

    Its reason is empty for a CT reading with a series; otherwise `chest_film`, `unknown_root`,
    `unknown_namespace` or `no_series_uid`, without sessions.
    """
    root = safe_tree(name, data)
    local = root.tag.rpartition("}")[2]
    message = Message(name, local, "", root.get("uid", ""), (), "")
    if local == CHEST_FILM:
        return message._replace(reason="chest_film")
    if local != READ:
        return message._replace(reason="unknown_root")
    if root.tag != NAMESPACE + local:
        return message._replace(reason="unknown_namespace")
    series_uid = text_of(root, "ResponseHeader/SeriesInstanceUid")
    if not series_uid:
        return message._replace(reason="no_series_uid")
    found = enumerate(root.findall(f"{NAMESPACE}readingSession"), 1)
    sessions = tuple(parse_session(number, element) for number, element in found)
    return message._replace(series_uid=series_uid, sessions=sessions)


def safe_tree(name: str, data: bytes):
    """Return the root element; refuse document types, and invalid and deep files."""

    def forbid(*_):
        raise ValueError("it declares a document type, which could define entities")

    guard = expat.ParserCreate()
    guard.StartDoctypeDeclHandler = guard.EntityDeclHandler = forbid
    fix = "download it from the collection again: it is truncated, or can't be trusted"
    with reading(name, "a complete, well-formed XML file of LIDC", fix, INVALID):
        guard.Parse(data, True)
        root = ElementTree.fromstring(data)
        level = [root]
        for _ in range(MAX_DEPTH):
            level = [child for element in level for child in element]
        if level:
            raise ValueError(f"it is nested deeper than {MAX_DEPTH} levels")
    return root


def text_of(element, path: str) -> str:
    """Return the stripped text at a path of local names, empty if it is missing."""
    found = element.find("/".join(NAMESPACE + part for part in path.split("/")))
    return (found.text or "").strip() if found is not None else ""


def parse_session(number: int, element) -> Session:
    """Return one reading session."""
    marks = []
    for tag, id_tag in (("unblindedReadNodule", "noduleID"), ("nonNodule", "nonNoduleID")):
        is_nodule = tag != "nonNodule"
        for position, found in enumerate(element.findall(f"{NAMESPACE}{tag}"), 1):
            ratings = parse_ratings(found.find(f"{NAMESPACE}characteristics"))
            rois = found.findall(f"{NAMESPACE}roi") if is_nodule else [found]
            outlines = tuple(map(parse_outline, rois))
            marks.append(Mark(is_nodule, position, text_of(found, id_tag), ratings, outlines))
    return Session(number, text_of(element, "servicingRadiologistID"), tuple(marks))


def parse_ratings(element) -> dict:
    """Return the nine ratings, as integers or texts that are none; {} if the reader gave none."""
    if element is None or len(element) == 0:
        return {}
    ratings = {name: text_of(element, TAG_OF.get(name, name)) for name in RATINGS}
    return {k: int(text) if NUMBER.fullmatch(text) else text for k, text in ratings.items()}


def parse_outline(element):
    """Return an Contour, or the reason why it can't be used and its z as text."""
    place = text_of(element, "imageZposition")
    try:
        z_mm = float(place)
        columns = tuple([int(x.text) for x in element.iter(f"{NAMESPACE}xCoord")])
        rows = tuple([int(y.text) for y in element.iter(f"{NAMESPACE}yCoord")])
    except (TypeError, ValueError):
        return "coordinate_is_no_number", place
    if not abs(z_mm) < 1e5:
        return "coordinate_is_no_number", place
    if not rows or len(rows) != len(columns):
        return "no_points", place
    if len(rows) > MAX_POINTS:
        return "too_many_points", place
    if min(rows) < 0 or min(columns) < 0 or max(rows) > MAX_PIXEL or max(columns) > MAX_PIXEL:
        return "point_outside_the_image", place
    return Contour(z_mm, text_of(element, "inclusion").upper() != "FALSE", rows, columns)
