"""Shards in the store (`quorum.core.store`). An entry names its files as the results folder does.

    saved_shards/local-<digest>/shard00/        the outputs of make_samples, from files on the disk
    saved_shards/downloaded-<digest>/shard00/   those too of download_images and check_images
    saved_shards/unkeyed-<digest>/shard00/      the same from 3.0 to 3.3, with the shard's inputs

With its images at hand, a shard is made again whenever the code has changed. If they would have to
be downloaded, it is kept with a warning. The Snakefile imports this module.
"""

import base64
import contextlib
import dataclasses
import json
import os
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from quorum.config.samples import SamplesConfig
from quorum.core import advice
from quorum.core.content_digests import content_digest
from quorum.core.errors import InputError
from quorum.core.files import read_text, sha256_file, sha256_text, write_text
from quorum.core.logs import LOG
from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import current_provenance
from quorum.core.settings import Settings
from quorum.core.store import SAVED_SHARDS, Entry, ResultStore
from quorum.data.samples.source import DATASETS, SourceConfig
from quorum.images.settings import ImageChecksConfig
from quorum.migrations.results_folders import predates_consensus_files

if TYPE_CHECKING:
    from quorum.data.samples.description import DataSetDescription

LOCAL = "local"
"""The label of a shard that can be made again without a download."""

_DOWNLOADED = "downloaded"
_UNKEYED = "unkeyed"
# These settings of `source` change how images arrive, but not the images.
_TRANSFER_SETTINGS = {"endpoint", "index", "concurrent_shards", "disk_budget_gb"}
# In a shard's folder of images: it has none, and this file leads to the shard's entry instead.
_POINTER = "saved_shard.txt"
_DESCRIPTION = "list_samples/description.json"
_MAX_TEXT_MB = 100


def shard_key(
    assignment: Path,
    source: SourceConfig,
    spacing_mm: Sequence[float],
    checks: ImageChecksConfig,
    config: SamplesConfig,
) -> str:
    """Return a digest of a shard's samples and of the settings that make them.

    Defaults and empty values don't count, so that a release can add some and download nothing.
    """
    from quorum.data.samples.listing import read_listing

    # Only the split reads the strata, which depend on the rest of the cohort.
    rows = (dataclasses.asdict(sample) | {"strata": None} for sample in read_listing(assignment))
    samples = [{name: value for name, value in row.items() if value} for row in rows]
    unused = {*_TRANSFER_SETTINGS, "root", "keep_dicom"}
    settings = [
        source.model_dump(mode="json", exclude=unused, exclude_defaults=True),
        checks.non_defaults(),
        config.replace(spacing_mm=tuple(map(float, spacing_mm))).non_defaults(),
    ]
    return sha256_text(json.dumps([samples, settings], sort_keys=True))


def local_key(
    key: str, data_set: DataSetDescription, folders: Sequence[Path], slices: Path | None
) -> str:
    """Return a `shard_key` with what the files on the disk decide, such as the legend."""
    remarks = {"spacing_reason", "needed_spacings_mm", "role_warnings"}
    found = data_set.model_dump_json(exclude={"source", *remarks})
    files = f"{data_set.source.root} {content_digest(folders)} {_digest_slices(slices)}"
    return sha256_text(f"{key} {found} {files}")


def recorded_settings[SettingsT: Settings](kind: type[SettingsT], table: Path) -> SettingsT:
    """Return the settings of the step that wrote a table."""
    flags = _made_by(table)["flags"]
    return kind.parse({name: flags[name] for name in flags.keys() & kind.model_fields}, str(table))


def restore_download(store: ResultStore, key: str, folder: Path, tables: Sequence[Path]) -> bool:
    """Write the outputs of download_images without any image, if the store has their shard.

    Args:
        store: The study's `SAVED_SHARDS`.
        key: From `shard_key`.
        folder: The shard's folder of images. It tells the next steps where their outputs are.
        tables: The other outputs.
    """
    shard = folder.name
    entry = next((entry for entry in _with_key(store, shard, key) if entry.is_intact()), None)
    if entry is None or not entry.files.keys() >= _by_name(tables).keys():
        return False
    LOG.info("restored %s, so nothing is downloaded", entry.folder)
    entry = _as_own(store, entry, key)
    entry.restore(_by_name(tables))
    with atomic_folder(folder) as staging:
        write_text(staging / _POINTER, os.path.relpath(entry.folder, folder))
    return True


def restore_without_images(folder: Path | None, outputs: Sequence[Path]) -> bool:
    """Write the running step's outputs, if `restore_download` has left a folder without images.

    Raises:
        InputError: If the entry was deleted since.
    """
    if not (folder and (folder / _POINTER).is_file()):
        return False
    entry = Entry(Path(os.path.normpath(folder / read_text(folder / _POINTER, 1))))
    files = _by_name(outputs)
    if not entry.files.keys() >= files.keys():
        raise InputError(
            f"the preprocessed scans in {entry.folder} were deleted in the middle of a run",
            "them to be there, since their scans weren't downloaded again",
            f"delete the folder {folder}, and run the same command again",
        )
    entry.restore(files)
    LOG.info("restored %s", entry.folder)
    step = current_provenance()
    table = next(path for path in outputs if path.suffix == ".csv")
    if _made_by(table)["code_digest"] != step["code_digest"]:
        LOG.warning(
            "warning: the code of %s has changed since it preprocessed the scans. Repeating that "
            "would download them again, so its results are kept. To repeat it, add: %s",
            step["script"],
            advice.flags(f"--forcerun {step['script']}"),
        )
    return True


def restore_shard(
    store: ResultStore, key: str, shard: Path, outputs: Sequence[Path], slices: Path | None
) -> bool:
    """Write the outputs of make_samples, if the same code has made them from the same tables."""
    files = _by_name([*outputs, key_file(shard)])
    recipe = _recipe(dict(current_provenance()))
    for entry in _with_key(store, shard.stem, key):
        # Another study may be deleting it.
        with contextlib.suppress(FileNotFoundError):
            is_equal = _recipe(_made_by(entry.folder / _samples_table(shard.stem))) == recipe
            if saved_slices := entry.files.get(f"check_images/{shard.stem}.parquet"):
                is_equal &= _digest_slices(saved_slices) == _digest_slices(slices)
            if is_equal and entry.files.keys() >= files.keys() and entry.is_intact():
                _as_own(store, entry, key).restore(files)
                LOG.info("restored %s", entry.folder)
                return True
    return False


def key_file(shard: Path) -> Path:
    """Return the file that has a shard's key. It is no output, so Snakemake doesn't delete it."""
    return shard.with_suffix(".key")


def save_shard(store: ResultStore, key: str, shard: Path, *, is_downloaded: bool) -> None:
    """Store a finished shard with its tables."""
    write_text(key_file(shard), key)
    if is_downloaded:
        _save_downloaded(store, shard.parents[1], shard.stem)
    else:
        _put(store, LOCAL, key, shard.stem, _outputs(shard.parent, shard.stem))
    store.set_forced(shard.stem, False)


def save_downloaded_shards(results: Path) -> None:
    """Store a study's downloaded shards whose entry was deleted or never made."""
    store = ResultStore(results / SAVED_SHARDS)
    for manifest in sorted(results.glob("download_images/shard*.manifest.csv")):
        shard = manifest.name.partition(".")[0]
        # Its jobs may be unfinished, or it may be a colleague's or a later release's.
        with contextlib.suppress(InputError, OSError, LookupError, ValueError):
            is_saved = any(is_current(entry, results) for entry in store.own(shard))
            if not (is_saved or predates_consensus_files(results)):
                _save_downloaded(store, results, shard)


def is_current(entry: Entry, results: Path) -> bool:
    """Return whether an entry's shard is the one among a study's outputs."""
    table = _samples_table(entry.folder.name)
    with contextlib.suppress(OSError, LookupError, ValueError):
        return _made_by(entry.folder / table) == _made_by(results / table)
    return False


def reset_shared_times(results: Path) -> None:
    """Give a study's shards the times of their tables again, after another study has linked them.

    Snakemake touches each output, and so all its links. The later steps would then be repeated.
    """
    for shard in results.glob("make_samples/*.h5"):
        with contextlib.suppress(OSError):
            # Two links are the output and its entry.
            if shard.stat().st_nlink > 2:
                time_ns = (results / _samples_table(shard.stem)).stat().st_mtime_ns
                os.utime(shard, ns=(time_ns, time_ns))


def _with_key(store: ResultStore, shard: str, key: str) -> Iterable[Entry]:
    entries = [] if store.is_forced(shard) else store.find(shard)
    return (entry for entry in entries if _read_key(entry) == key)


def _read_key(entry: Entry) -> str:
    shard = entry.folder / "make_samples" / f"{entry.folder.name}.h5"
    try:
        return _derive_key(entry) if entry.label == _UNKEYED else read_text(key_file(shard), 1)
    except InputError, OSError, LookupError, ValueError:
        return ""


def _as_own(store: ResultStore, entry: Entry, key: str) -> Entry:
    """Return an entry with a key in a study's own store, so that the study is whole by itself."""
    shard = entry.folder.name
    is_own = entry in store.own(shard)
    if is_own and entry.label != _UNKEYED:
        return entry
    files: dict[str, Path | str] = {**entry.files, f"make_samples/{shard}.key": key}
    own = _put(store, LOCAL if entry.label == LOCAL else _DOWNLOADED, key, shard, files)
    if is_own:
        entry.delete()
    return own


def _put(
    store: ResultStore, label: str, key: str, shard: str, files: Mapping[str, Path | str]
) -> Entry:
    """Add an entry. It replaces the local ones, which may hold patients who were removed since."""
    earlier = [entry for entry in store.own(shard) if entry.label == LOCAL]
    added = store.put(label, key, shard, files)
    for entry in earlier:
        entry.delete()
    return added


def _save_downloaded(store: ResultStore, results: Path, shard: str) -> None:
    """Store the outputs of a shard's three jobs, if each was made from those of the one before."""
    files = _outputs(results / "download_images", shard)
    files |= _outputs(results / "check_images", shard) | _outputs(results / "make_samples", shard)
    samples = results / _samples_table(shard)
    issues = results / "check_images" / f"{shard}.csv"
    is_whole = (
        f"make_samples/{shard}.h5" in files
        and _was_made_from(samples, "issues", issues)
        and _was_made_from(issues, "files", results / "download_images" / f"{shard}.csv")
    )
    assignment = results / "plan_shards" / f"{shard}.parquet"
    if is_whole and (key := files.get(f"make_samples/{shard}.key")):
        store.put(_DOWNLOADED, read_text(key, 1), shard, files)
    elif is_whole and _was_made_from(samples, "assignment", assignment) and _has_source(samples):
        inputs = _by_name([assignment, results / _DESCRIPTION])
        store.put(_UNKEYED, sha256_file(assignment), shard, files | inputs)


def _has_source(samples: Path) -> bool:
    """Return whether the data set's settings are still those of a shard from 3.0 to 3.3.

    These releases didn't follow the description, but gave Snakemake a digest of the settings.
    """
    description = samples.parents[1] / _DESCRIPTION
    if _was_made_from(samples, "description", description):
        return True
    source = DATASETS.parse(json.loads(description.read_bytes())["source"])
    digest = sha256_text(source.model_dump_json(exclude=_TRANSFER_SETTINGS, exclude_defaults=True))
    record = Path(".snakemake/metadata", base64.urlsafe_b64encode(bytes(samples)).decode())
    if os.path.isfile(record):
        return digest in read_text(record, _MAX_TEXT_MB)
    return source.is_streamed


def _derive_key(entry: Entry) -> str:
    """Return the key of a shard from 3.0 to 3.3."""
    from quorum.data.samples.shard_files import read_header

    folder, shard = entry.folder, entry.folder.name
    header = read_header(str(folder / "make_samples" / f"{shard}.h5"))
    return shard_key(
        folder / "plan_shards" / f"{shard}.parquet",
        DATASETS.parse(json.loads((folder / _DESCRIPTION).read_bytes())["source"]),
        header.spacing_mm,
        recorded_settings(ImageChecksConfig, folder / "check_images" / f"{shard}.csv"),
        recorded_settings(SamplesConfig, folder / _samples_table(shard)),
    )


def _recipe(made_by: dict[str, Any]) -> list[object]:
    """Return what a shard's provenance has beyond its key: the code, and the series' issues."""
    inputs = made_by["input_sha256"].items()
    tables = {name: digest for name, digest in inputs if name.startswith("issues:")}
    return [made_by["code_digest"], tables]


def _digest_slices(slices: Path | None) -> str:
    """Return a digest of the rows of a table `series_slices`, whose bytes also have provenance."""
    from quorum.core.tables import read_table

    return sha256_text(read_table(slices, "series_slices").to_csv()) if slices else ""


def _was_made_from(table: Path, argument: str, path: Path) -> bool:
    return bool(_made_by(table)["input_sha256"].get(f"{argument}:{path.name}") == sha256_file(path))


def _made_by(table: Path) -> dict[str, Any]:
    return dict(json.loads(read_text(f"{table}-metadata.json", _MAX_TEXT_MB))["made_by"])


def _samples_table(shard: str) -> str:
    return f"make_samples/{shard}.samples.csv"


def _outputs(folder: Path, shard: str) -> dict[str, Path]:
    return _by_name(folder.glob(f"{shard}.*"))


def _by_name(paths: Iterable[Path]) -> dict[str, Path]:
    return {f"{path.parent.name}/{path.name}": path for path in paths}
