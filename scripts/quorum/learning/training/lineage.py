"""Find the studies whose models a run's weights descend from."""

import os
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from quorum.config.start_from import PretrainedConfig
from quorum.core.paths import results_folders
from quorum.data.splits.keyed_digests import restored_patients
from quorum.learning.training.records import load_record

_RECORD = "record.json"


class Lineage(NamedTuple):
    """The earlier studies behind a run.

    Attributes:
        learned: By each one's results folder, the latest first: the `patient_digest` of those whom
            its model had learned from.
        is_whole: False if a study that `start_from.study` named can't be found any more.
    """

    learned: dict[Path, set[str]]
    is_whole: bool


def find_lineage(run_folder: Path, start_from: PretrainedConfig) -> Lineage:
    """Follow the starting weights of the run in a folder back, from record to record."""
    learned: dict[Path, set[str]] = {}
    folders = [run_folder.resolve()]
    while folder := _starting_run(folders[-1], start_from):
        # Studies may have been moved into each other's places.
        if folder in folders:
            break
        folders.append(folder)
        record = load_record(folder / _RECORD)
        if results := study_of(folder):
            patients = restored_patients(record.patients, folder / _RECORD)
            learned.setdefault(results, set()).update(patients)
        start_from = record.run.settings.start_from
    return Lineage(learned, is_whole=not start_from.study)


def study_of(run_folder: Path) -> Path | None:
    """Return the results folder of a run, unless the run was taken out of it."""
    results = run_folder.resolve().parent.parent.parent
    return results if (results / "list_samples" / "description.json").is_file() else None


def _starting_run(run_folder: Path, start_from: PretrainedConfig) -> Path | None:
    folders = _possible_folders(run_folder, start_from)
    return next((each.resolve() for each in folders if os.access(each / _RECORD, os.R_OK)), None)


def _possible_folders(run_folder: Path, start_from: PretrainedConfig) -> Iterator[Path]:
    if start_from.experiment:
        yield run_folder.parent.parent / start_from.experiment / run_folder.name
    if not start_from.local_file:
        return
    folder = Path(os.path.expandvars(os.path.expanduser(start_from.local_file))).parent
    # A relative path starts in the working directory, which is usually above the run.
    yield from (start / folder for start in (*run_folder.parents, Path()))
    if len(folder.parts) > 3:
        study, *inside = folder.parts[-4:]
        yield from (each.joinpath(*inside) for each in results_folders() if each.name == study)
