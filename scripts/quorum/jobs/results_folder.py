"""A results folder has one format and one source of images. `source.json` in it names both."""

import contextlib
import functools
import os
import secrets
from collections.abc import Callable, Collection, Iterable
from pathlib import Path

from pydantic import BaseModel

from quorum.config.types import expand_path
from quorum.core import advice
from quorum.core.errors import InputError, reading
from quorum.core.files import sha256_text, write_text
from quorum.core.formats import ASSIGNMENTS_FORMAT, RESULTS_FORMAT
from quorum.core.paths import STUDIES, portable_path
from quorum.core.yaml_files import Block
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.source import SourceConfig

_MARKER = "source.json"


class _Owner(BaseModel):
    """The content of the marker."""

    results_format: int | None = None
    """The version of `RESULTS_FORMAT` of the last run. A folder from before 3.0 has none."""
    kind: str
    root: str | None
    volumes: str | None
    patient: str | None = None
    """How patients were found in the names of a user's images."""
    number: str | None = None
    """Random. A file in `.snakemake` is named after it, to show that they belong together."""
    contents: str | None = None
    """A digest of the files in `root`, by which they are recognised in another place."""
    splits_digest: str | None = None
    """That of the splits_final.json that the study follows; "" if a folder's study has none."""

    def source(self) -> dict[str, str | None]:
        root = self.root and portable_path(Path(self.root))
        return {"kind": self.kind, "root": root, "volumes": self.volumes}


def refuse_other_results(results: Path, source: SourceConfig) -> None:
    """Check that a results folder is new, or was made in this format from the same source.

    Raises:
        InputError: If it has another version's or source's results, or if it or another study of
            the same folder was split into patients in another way.
    """
    marker = results / _MARKER
    if marker.is_file():
        version = RESULTS_FORMAT.checked_version(_read_owner(marker).results_format, results)
        if version != RESULTS_FORMAT.version:
            raise _other_format_error(results)
    ours = _owner_of(source)
    # A new study continues the split of the others.
    for study in [results] if marker.is_file() else other_results(results, source):
        if (pattern := _read_owner(study / _MARKER).patient) and not ours.patient:
            raise InputError(
                f"earlier runs grouped the images of {study} into patients by the pattern "
                f"{pattern}, but this run counts each image as a patient",
                "the same patients in every run, so that no patient is in both training and test "
                "data",
                f"add {advice.source_flag('patient', pattern)}, or remove {study / _MARKER} if "
                "each image really is from a different patient",
            )
    if not marker.is_file():
        return
    owner = _read_owner(marker)
    if not _is_same_source(owner, source, source.root_digest):
        raise InputError(
            f"the folder {results} contains results of the source {owner.source()}, but this run "
            f"uses {ours.source()}, which is another data set",
            "a separate results folder for each data set",
            "choose another results folder with --config 'pathvars={results: other}', or move the "
            f"existing one away. If both are really the same data, remove {marker} instead",
        )


def claim_results(results: Path, source: SourceConfig) -> None:
    """Record in a results folder which source it belongs to.

    The folder gets a random number, which later runs keep. A file in `.snakemake` is named
    after that number, to show that Snakemake's history there belongs to this folder.
    """
    marker = results / _MARKER
    earlier_number = _read_owner(marker).number if marker.is_file() else None
    owner = _owner_of(source)
    owner.results_format = RESULTS_FORMAT.version
    owner.number = earlier_number or secrets.token_hex(8)
    owner.root = owner.source()["root"]
    owner.contents = source.root_digest()
    if isinstance(source, FolderSource):
        owner.splits_digest = source.splits_file.digest if source.splits_file else ""
    write_text(marker, owner.model_dump_json(indent=1) + "\n")
    if history := _history_file(results):
        write_text(history, str(results))


def is_claimed(folder: Path) -> bool:
    """Return whether a run has used a folder. A new clone's `results` only holds `published`."""
    return os.path.isfile(folder / _MARKER)


def known_results(folder: Path) -> list[Path]:
    """Return the results folders in a working directory's `results`, and others that it used."""
    noted = [path.read_text(encoding="utf-8") for path in folder.glob(".snakemake/results_*")]
    usual = [folder / "results", *folder.glob("results/*"), *(folder / STUDIES).glob("*")]
    paths = [*(folder / name for name in noted), *usual]
    distinct = {path.resolve(): path for path in paths if is_claimed(path)}
    return sorted(distinct.values())


def require_history(results: Path) -> None:
    """Check that `.snakemake` has the records of a results folder.

    They say with which settings, inputs and code each file was made. Without them, Snakemake would
    keep every file, whatever has changed.

    Raises:
        InputError: If `.snakemake` was deleted, or the results were moved here without it.
    """
    path = _history_file(results)
    if path and not path.is_file():
        raise InputError(
            f"the folder .snakemake doesn't record the settings that {results} was made with, so "
            "Quorum can't tell which results are out of date; perhaps .snakemake was deleted, or "
            "the results were moved",
            "the results together with the .snakemake folder of the run that made them",
            "restore .snakemake. Or, if you haven't changed any setting since the results were "
            f"made, run your command once with {advice.flags('--touch --forceall')} and no "
            "target, which marks them as up to date",
        )


def mark_unrecorded_plans(results: Path, due: Collection[Path]) -> None:
    """Mark the plans of other experiments, if this run replaces a lost `.snakemake`.

    `--touch --forceall` only records the jobs of its own experiments. Snakemake would keep any
    other plan for ever, whatever its settings. Its `unrecorded_mark` is a newer input of that
    plan, so the experiment is planned again when it is next used. An equal model is then restored.

    Args:
        results: The study's folder, before `claim_results`.
        due: The absolute paths of all outputs that the run is about to make or touch.
    """
    history = _history_file(results)
    if history is None or history.is_file():
        return
    for plan in results.glob("plan_experiment/*.yaml"):
        if plan.absolute() not in due:
            write_text(unrecorded_mark(results, plan.stem), "")


def unrecorded_mark(results: Path, experiment: str) -> Path:
    """Return the file by which `mark_unrecorded_plans` marks an experiment."""
    return results / "plan_experiment" / f"{experiment}.unrecorded"


def other_results(results: Path, source: SourceConfig) -> list[Path]:
    """Return the results of the other studies of a user's folder, by name; none for other data.

    They are looked for in results/studies, and next to `results`.
    """
    if not isinstance(source, FolderSource):
        return []
    markers = [*STUDIES.glob(f"*/{_MARKER}"), *results.parent.glob(f"*/{_MARKER}")]
    contents = functools.cache(source.root_digest)
    others = {}
    for marker in markers:
        # A damaged or private study is nobody else's problem.
        with contextlib.suppress(InputError):
            if _is_same_source(_read_owner(marker), source, contents):
                others[marker.parent.resolve()] = marker.parent
    others.pop(results.resolve(), None)
    return sorted(others.values(), key=lambda folder: folder.name)


def recorded_splits(results_folders: Iterable[Path]) -> list[Path]:
    """Return the `assignments.json` of those studies that have split their patients."""
    paths = [results / "split_patients" / "assignments.json" for results in results_folders]
    return [path for path in paths if os.access(path, os.R_OK)]


def earlier_split_settings(results: Path, source: SourceConfig) -> Block:
    """Return the settings of a study's own split, or else of another study of the same folder.

    Raises:
        InputError: If that split's record is damaged.
    """
    paths = _earlier_splits(results, source)
    if not paths:
        return {}
    errors = (OSError, KeyError, TypeError, ValueError)
    with reading(
        paths[0],
        "the file in which an earlier run recorded how it split the patients into folds and test "
        "set",
        "restore the file from a backup, or remove it, after which the patients may be split "
        "differently",
        errors,
    ):
        content, _ = ASSIGNMENTS_FORMAT.read_json(paths[0])
        return {key: content["config"][key] for key in ("test_fraction", "num_folds", "seed")}


def ignores_found_splits(results: Path, source: FolderSource, from_file: str | None) -> bool:
    """Return whether a splits_final.json that was merely found only repeats the recorded folds.

    Following such a copy would leave out the test set, and all patients who are added later.
    The record is the one in `from_file`, or else that of this study or another of the same folder.

    Raises:
        InputError: If the file disagrees with the recorded split.
    """
    file = source.splits_file if source.splits == "auto" else None
    if file is None:
        return False
    imported = [expand_path(from_file, "split_patients.from_file")] if from_file else []
    if not (paths := imported or _earlier_splits(results, source)):
        return False
    marker = paths[0].parent.parent / _MARKER
    followed = _read_owner(marker).splits_digest if marker.is_file() else None
    if followed == file.digest:
        return False
    # This loads pandas, which would slow every start of Snakemake.
    from quorum.data.splits.assignments import Assignments

    record = Assignments.read(paths[0])
    patient_of = record.patients_by_name()
    known = file.part_of.keys() & patient_of.keys()
    moved = {name for name in known if record.parts.get(patient_of[name]) != file.part_of[name]}
    omitted = record.parts.keys() - {patient_of[name] for name in known} - {*record.published_test}
    disputed = moved or file.part_of.keys() - known
    may_follow_file = followed != ""
    if may_follow_file:
        if not (moved or omitted) and file.num_folds == record.config.num_folds:
            return False
        disputed |= {patient for patient in omitted if record.parts[patient] != "test"}
    if disputed:
        raise InputError(
            f"{file.path} disagrees with the split that an earlier run recorded in {paths[0]}, "
            f"for example on {min(disputed)}",
            "the same folds in every run, or to be told which split to use",
            "keep the recorded split by removing splits_final.json, or with --config "
            "'source={splits: null}'; or use only the file's cases and folds, with "
            + advice.source_flag("splits", str(file.path)),
        )
    return True


def _other_format_error(results: Path) -> InputError:
    # The default folder also holds the published scores, and the other studies with their splits.
    is_shared = results.resolve() == STUDIES.parent.resolve()
    make_room = (
        "move everything except the subfolders published and studies out of it"
        if is_shared
        else "rename it"
    )
    return InputError(
        f"another version of Quorum made the results folder {results}, so this version won't "
        "write to it",
        f"a new folder, or results in format {RESULTS_FORMAT.version}, which this version writes",
        f"{make_room}, or choose another results folder with --config 'pathvars={{results: "
        "other}'. Either way, any downloaded scans are downloaded again. Keep the old folder: its "
        "preprocessed images still open, and you can predict with the models of version 2.1, and "
        "fine-tune them",
    )


def _earlier_splits(results: Path, source: SourceConfig) -> list[Path]:
    return recorded_splits([results]) or recorded_splits(other_results(results, source))


def _is_same_source(
    owner: _Owner, source: SourceConfig, contents: Callable[[], str | None]
) -> bool:
    """Return whether results were made from a source, or from the same files in another place."""
    if owner.source() == _owner_of(source).source():
        return True
    is_same_kind = (owner.kind, owner.volumes) == (source.kind, source.volumes)
    return is_same_kind and bool(owner.contents) and owner.contents == contents()


def _owner_of(source: SourceConfig) -> _Owner:
    # Only some data sets have the setting `patient`; pydantic picks what is there.
    return _Owner.model_validate(source.to_dict())


def _read_owner(marker: Path) -> _Owner:
    expected = (
        "the small JSON file in which Quorum notes which data set a results folder was made from"
    )
    fix = (
        f"remove {marker} if that folder's results are from the data that you are using now; "
        "otherwise, move the results folder away"
    )
    with reading(marker, expected, fix):
        return _Owner.model_validate_json(marker.read_bytes())


def _history_file(results: Path) -> Path | None:
    """Return the file whose presence shows that `.snakemake` knows a results folder.

    Its name depends on the folder's random number and on the path of its marker, so it isn't found
    for a folder that was moved. A new folder has none.
    """
    marker = results / _MARKER
    if not (number := marker.is_file() and _read_owner(marker).number):
        return None
    digest = sha256_text(f"{number} {marker}")
    return Path(".snakemake", f"results_{digest[:16]}")
