"""Let a cluster's jobs reuse what Snakemake has found out about a user's folder.

Every job reads the Snakefile again, and would otherwise list all of the folder's files again.
"""

import contextlib
import json
from collections.abc import Callable
from pathlib import Path
from threading import Event
from typing import TypeVar

from quorum.core.errors import InputError
from quorum.core.files import atomic_file, private_files, sha256_text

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
    # In a read-only working directory, nothing is saved.
    with (
        contextlib.suppress(InputError),
        private_files(),  # paths can name patients
        atomic_file(path, is_shared=True) as temporary,
    ):
        temporary.write_text(json.dumps(result), encoding="utf-8")
    return result
