"""A results folder has one format and one source of images. `source.json` in it names both."""

import contextlib
import functools
import os
import secrets
from collections.abc import Callable, Iterable
from pathlib import Path

from pydantic import BaseModel

from quorum.config.types import expand_path
from quorum.core import advice
from quorum.core.errors import InputError, reading
from quorum.core.files import atomic_file, read_text, sha256_text, write_text
from quorum.core.formats import ASSIGNMENTS_FORMAT, RESULTS_FORMAT
from quorum.core.paths import RESULTS_MARKER, STUDIES, portable_path
from quorum.core.yaml_files import Block
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.source import SourceConfig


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
    """Random. The `records_mark` has it too, to show that they belong together."""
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
    marker = results / RESULTS_MARKER
    if marker.is_file():
        version = RESULTS_FORMAT.checked_version(_read_owner(marker).results_format, results)
        if version != RESULTS_FORMAT.version:
            raise _other_format_error(results)
    ours = _owner_of(source)
    # A new study continues the split of the others.
    for study in [results] if marker.is_file() else other_results(results, source):
        if (pattern := _read_owner(study / RESULTS_MARKER).patient) and not ours.patient:
            raise InputError(
                f"earlier runs grouped the images of {study} into patients by the pattern "
                f"{pattern}, but this run counts each image as a patient",
                "the same patients in every run, so that no patient is in both training and test "
                "data",
                f"add {advice.source_flag('patient', pattern)}, or remove "
                f"{study / RESULTS_MARKER} if each image really is from a different patient",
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
    """Record in a results folder which source it belongs to."""
    marker = results / RESULTS_MARKER
    earlier_number = _read_owner(marker).number if marker.is_file() else None
    owner = _owner_of(source)
    owner.results_format = RESULTS_FORMAT.version
    owner.number = earlier_number or secrets.token_hex(8)
    owner.root = owner.source()["root"]
    owner.contents = source.root_digest()
    if isinstance(source, FolderSource):
        owner.splits_digest = source.splits_file.digest if source.splits_file else ""
    marked_ns = records_mark(results).stat().st_mtime_ns
    write_text(marker, owner.model_dump_json(indent=1) + "\n")
    if not earlier_number:
        # The new number is no reason to repeat a job.
        os.utime(records_mark(results), ns=(marked_ns, marked_ns))


def records_mark(results: Path) -> Path:
    """Return a file in `.snakemake` that is newer than all results that Snakemake doesn't know.

    Without its records, as after `.snakemake` was deleted or the results were moved, Snakemake
    would keep every file, whatever has changed. So the first rules have this file as an input.
    """
    marker = results / RESULTS_MARKER
    mark = Path(".snakemake", f"results_{sha256_text(str(results))[:16]}")
    # A folder's random number tells it from another that had its path before.
    number = _read_owner(marker).number if marker.is_file() else None
    text = f"{number}\n{results}"
    if not mark.is_file() or (number and read_text(mark, 1) != text):
        with atomic_file(mark, is_shared=True) as temporary:
            temporary.write_text(text, encoding="utf-8")
    return mark


def other_results(results: Path, source: SourceConfig) -> list[Path]:
    """Return the results of the other studies of a user's folder, by name; none for other data.

    They are looked for in results/studies, and next to `results`.
    """
    if not isinstance(source, FolderSource):
        return []
    markers = [*STUDIES.glob(f"*/{RESULTS_MARKER}"), *results.parent.glob(f"*/{RESULTS_MARKER}")]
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
    marker = paths[0].parent.parent / RESULTS_MARKER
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
