"""Remove leftover files: checkpoints, partial downloads, temporary files, stale locks.

Reads: the results folder and .snakemake.
Writes: nothing; it only deletes. Outputs of rules stay (delete the results folder to remove them).
Method: it refuses to run while a run or one of its jobs is active in this folder.
"""

from pathlib import Path

from quorum.core.command import make_parser, run_command
from quorum.core.files import remove
from quorum.core.logs import LOG
from quorum.jobs.run_lock import LOCKS, refuse_live_run, wait_for_jobs

UNDECLARED = (".checkpoints", ".partial", ".*.tmp", ".*.tmp.*", ".*.tmp-journal")
METADATA = "-metadata.json"


def main(argv=None):
    """Remove leftover files below the results folder, and stale locks."""
    args = make_parser(__doc__, "results=results").parse_args(argv)
    refuse_live_run()
    wait_for_jobs(0)
    found = undeclared_paths(Path(args.results))
    for path in found:
        LOG.info("removing %s", path)
        remove(path)
    remove(LOCKS)
    LOG.info("removed %d leftover files and folders", len(found))


def undeclared_paths(results: Path) -> list:
    """Return the files below `results` that no rule declares, or their whole folder."""
    found = {path for pattern in UNDECLARED for path in results.rglob(pattern)}
    for path in results.rglob(f"*{METADATA}"):  # left behind if the table is gone
        if not path.with_name(path.name.removesuffix(METADATA)).exists():
            found.add(path)
    return sorted(path for path in found if not found.intersection(path.parents))


if __name__ == "__main__":
    run_command(main)
