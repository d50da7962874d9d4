"""Configuration of the annotations: their source, where its files are, how they are grouped."""

import os
from pathlib import Path

from quorum.core.errors import InputError

VARIABLE = "$QUORUM_REAL_DATA"


def annotation_settings(config: dict) -> dict:
    """Return source, method, xml and diagnosis, the last two as expanded paths or None."""
    block, diagnosis = config["read_annotations"], config["label_malignancy"]["diagnosis"]
    settings = {
        "source": block["source"],
        "method": config["group_annotations"]["method"],
        "xml": expanded_path(block["xml"], "read_annotations.xml"),
        "diagnosis": expanded_path(diagnosis, "label_malignancy.diagnosis"),
    }
    if settings["source"] == "xml" and not settings["xml"]:
        raise InputError(
            "read_annotations.source is xml but read_annotations.xml is empty",
            "the collection's XML files as a zip, tar or folder",
            "set read_annotations.xml to their path",
        )
    if settings["method"] == "by_reader" and settings["source"] != "xml":
        raise InputError(
            "group_annotations.method is by_reader but read_annotations.source is "
            f"{settings['source']}",
            "the XML as the source, because only it contains the reading sessions",
            "set read_annotations.source to xml, or group_annotations.method to pylidc",
        )
    return settings


def expanded_path(path, key: str):
    """Return an existing path with $QUORUM_REAL_DATA expanded, None for none."""
    if path is None:
        return None
    if VARIABLE in path and not os.environ.get("QUORUM_REAL_DATA"):
        raise InputError(
            f"{key} uses {VARIABLE}, which is not set",
            "the environment variable to name the folder of real files",
            "export QUORUM_REAL_DATA=/path/to/folder",
        )
    path = path.replace(VARIABLE, os.environ.get("QUORUM_REAL_DATA", ""))
    if not Path(path).exists():
        raise InputError(
            f"{key} is {path!r}, which doesn't exist",
            "an existing file or folder",
            f"correct {key} in your config file",
        )
    return path
