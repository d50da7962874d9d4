"""Read an XML file that another program has written."""

from pathlib import Path
from xml.etree import ElementTree

from quorum.core.files import read_text

_MAX_FILE_MB = 16


def read_xml(path: Path) -> ElementTree.Element:
    """Return the root of an untrusted XML file.

    Raises:
        ValueError: If it is malformed, or declares a document type.
    """
    # The text is decoded first, so that no other encoding can hide a document type.
    text = read_text(path, _MAX_FILE_MB)
    if "<!DOCTYPE" in text:
        raise ValueError(
            "the XML file declares a document type (DOCTYPE), which Quorum refuses for security "
            "reasons; delete the line with <!DOCTYPE"
        )
    try:
        return ElementTree.fromstring(text)
    except ElementTree.ParseError as error:
        raise ValueError(str(error)) from error
