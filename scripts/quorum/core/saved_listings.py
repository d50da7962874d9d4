"""Let a cluster's jobs reuse what Snakemake has found out about a user's folder.

Every job reads the Snakefile again, and would otherwise list all of the folder's files again.
"""

import contextlib
import json
from collections.abc import Callable
from pathlib import Path
from threading import Event

from quorum.core.files import sha256_text, write_private_cache

IN_JOB = Event()
"""It is set if this process is one of Snakemake's jobs."""

_FOLDER = Path(".snakemake", "listings")


def saved_for_jobs[JsonT](key: str, compute: Callable[[], JsonT]) -> JsonT:
    """Return `compute()`, and save it as JSON. A job gets what was last saved under this key."""
    path = _FOLDER / f"{sha256_text(ascii(key))[:16]}.json"
    if IN_JOB.is_set():
        with contextlib.suppress(OSError, ValueError):
            saved: JsonT = json.loads(path.read_bytes())
            return saved
    result = compute()
    write_private_cache(path, json.dumps(result))
    return result
