"""The metadata of an exported ensemble."""

from typing import Any


def migrate_metadata(fields: dict[str, Any], version: int) -> dict[str, Any]:
    """Return the fields of today's `ModelMetadata`, given those of a version.

    Raises:
        ValueError: If a release before 2.0 wrote them.
    """
    if version == 1 and fields["card"]["versions"]["quorum"].startswith("1."):
        raise ValueError(
            "a version of Quorum before 2.0 exported the ONNX file, and this version can't read it"
        )
    return fields
