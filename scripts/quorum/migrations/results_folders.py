"""Results folders. Those of releases before 3.0 can be read, but no run continues in them."""

import json
from pathlib import Path

from quorum.core.formats import RESULTS_FORMAT


def predates_consensus_files(results: Path) -> bool:
    """Return whether a folder's shards never had files of build_consensus, which came with 3.0.

    Raises:
        InputError: If a later release wrote the folder.
    """
    try:
        marker = json.loads((results / "source.json").read_bytes())
        stated = marker.get("results_format")
    except OSError, ValueError, AttributeError:
        # Scripts that are called by hand write no marker.
        return False
    return RESULTS_FORMAT.checked_version(stated, results) == RESULTS_FORMAT.first_version
