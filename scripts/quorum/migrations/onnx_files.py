"""The metadata of an exported model."""

from typing import Any

READING_KEY = "quorum"
"""Where the CT reader's files of version 1 have their metadata. They have no checksum."""

_ROLE_BY_KEY = {
    "min_probability": "detection",
    "known_nodules": "rating",
    "threshold": "segmentation",
}
_STEP_BY_KEY = {"keeps_nearest_component": "component", "fills_holes": "holes"}


def migrate_metadata(fields: dict[str, Any], version: int) -> dict[str, Any]:
    """Return the fields of today's JSON, given those of a version.

    Raises:
        ValueError: If a release before 2.0 wrote them.
    """
    if version == 1 and fields["card"]["versions"]["quorum"].startswith("1."):
        raise ValueError(
            "a version of Quorum before 2.0 exported the ONNX file, and this version can't read it"
        )
    return fields


def migrate_reading_metadata(description: dict[str, Any]) -> dict[str, Any]:
    """Return the fields of today's JSON, given those under `READING_KEY`, which name no role."""
    role = next((role for key, role in _ROLE_BY_KEY.items() if key in description), "masses")
    if role == "segmentation":
        steps = [step for key, step in _STEP_BY_KEY.items() if description.pop(key)]
        description["postprocess"] = "+".join(steps) or "none"
    description.pop("schema_version", None)
    return {role: description, "card": None}
