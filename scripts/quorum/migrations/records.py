"""A training's `record.json`. The experiment in it has a version of its own."""

from typing import Any


def migrate_record(content: dict[str, Any], version: int) -> dict[str, Any]:
    """Return the fields of today's `RunRecord`, given those of a version."""
    digests = content.get("digests")
    if version == 1 and isinstance(digests, dict) and digests.get("sources") is None:
        # Up to 2.1, this digest was optional. An empty one equals that of no study.
        return content | {"digests": digests | {"sources": ""}}
    return content
