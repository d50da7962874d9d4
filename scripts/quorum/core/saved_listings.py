"""Let a cluster's jobs reuse what Snakemake has found out about a user's folder.

Every job reads the Snakefile again, and would otherwise list all of the folder's files again.
"""

import contextlib
import json
from collections.abc import Callable
from pathlib import Path
from threading import Event
from typing import TypeVar

from quorum.core.files import sha256_text, write_private_cache

IN_JOB = Event()
"""It is set if this process is one of Snakemake's jobs."""

_FOLDER = Path(".snakemake", "listings")

_Json = TypeVar("_Json")


def saved_for_jobs(key: str, compute: Callable[[], _Json]) -> _Json:
    """Return `compute()`, and save it as JSON. A job gets what was last saved under this key."""
    path = _FOLDER / f"{sha256_text(ascii(key))[:16]}.json"
    if IN_JOB.is_set():
        with contextlib.suppress(OSError, ValueError):
            saved: _Json = json.loads(path.read_bytes())
            return saved
    result = compute()
    write_private_cache(path, json.dumps(result))
    return result
