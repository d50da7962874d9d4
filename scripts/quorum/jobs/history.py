"""A copy of Snakemake's history in each results folder, because people delete `.snakemake`.

The history says with which settings, inputs and code each file was made. Without it, Snakemake
would keep every file, whatever has changed. The copy has one line of JSON for each change.
"""

import contextlib
import json
from pathlib import Path
from typing import TYPE_CHECKING

from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.jobs.results_folder import has_lost_history, note_history, results_of
from quorum.jobs.snakemake_internals import Record, read_records, watch_records, write_records

if TYPE_CHECKING:
    from snakemake_interface_executor_plugins.workflow import WorkflowExecutorInterface

_COPY = "snakemake_history.jsonl"
_OTHER_FOLDER = "choose another folder: --config 'pathvars={results: other}'"


def copy_history(workflow: "WorkflowExecutorInterface", results_folders: list[Path]) -> None:
    """Copy the history into a run's results folders, now and whenever a job starts or ends."""

    def append(record: Record) -> None:
        if (results := results_of(record.output)) in results_folders:
            # Without a buffer, the lines of several threads don't mix.
            with open(results / _COPY, "ab", buffering=0) as copy:
                copy.write(_line(results, record).encode())

    if not watch_records(workflow, append):
        return
    for results in results_folders:
        records = read_records(results)
        own = [record for record in records if results_of(record.output) == results]
        write_text(results / _COPY, "".join(_line(results, record) for record in own))


def require_history(results: Path, *, may_restore: bool) -> None:
    """Check that `.snakemake` has the history of a results folder, or restore it from the copy.

    Raises:
        InputError: If it is lost, and may not or can't be restored.
    """
    if not has_lost_history(results):
        return
    what = (
        f"the folder .snakemake doesn't record the settings that {results} was made with, as if "
        "it had been deleted, or the results had been moved"
    )
    expected = "the two folders together"
    if not (results / _COPY).is_file():
        fix = f"restore .snakemake, or {_OTHER_FOLDER}. The models can still be used to predict"
        raise InputError(what, expected, fix)
    if not may_restore:
        fix = "keep the results whose settings still match, with --config keep_results=true"
        raise InputError(what, expected, f"{fix}; or {_OTHER_FOLDER}")
    write_records(_read_copy(results))
    note_history(results)


def _line(results: Path, record: Record) -> str:
    return json.dumps([str(results), *record]) + "\n"


def _read_copy(results: Path) -> list[Record]:
    """Return the records of a results folder, in their order, with the paths that it has now."""
    records = []
    for line in (results / _COPY).read_text(encoding="utf-8").splitlines():
        # A killed run may have left half a line.
        with contextlib.suppress(ValueError, TypeError, LookupError):
            earlier_results = json.loads(line)[0]
            before, now = (json.dumps(f"{path}/")[1:-1] for path in (earlier_results, results))
            records.append(Record(*json.loads(line.replace(before, now))[1:]))
    return [record for record in records if Path(record.output).is_relative_to(results)]
