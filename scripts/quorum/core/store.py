"""The store of what is expensive to make, so that Snakemake may repeat any job.

    <results>/saved_shards/<label>-<digest>/shard00/        see `data.samples.saved_shards`
    <results>/saved_models/<label>-<digest>/fold0_seed0/    see `learning.training.saved_models`
    <results>/<either>/forced/<label>/<name>                exists until a forced job has finished
    <results>/<either>/releases/3.4.0                       the code that first ran as that release

A study writes only to its own part, which so moves with it and is deleted with it. It also reads
the parts of the working directory's other studies. An entry appears by one rename, and is checked
before it is used, so jobs need no lock. The Snakefile imports this module.
"""

import contextlib
import functools
import hashlib
import itertools
import os
import secrets
import shutil
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from quorum import __version__
from quorum.core.files import (
    atomic_file,
    copy_permissions,
    flush_to_disk,
    raise_for_disk_error,
    read_text,
    remove,
    sha256_file,
    sha256_text,
    write_text,
)
from quorum.core.logs import LOG
from quorum.core.output_folders import MANIFEST_NAME, Manifest
from quorum.core.paths import PACKAGE, SCRIPTS, WORKFLOW, known_results

SAVED_MODELS = "saved_models"
"""The folder of networks, probes and nnU-Net's models in a study's results."""
SAVED_SHARDS = "saved_shards"
"""The folder of shards in a study's results."""

# Tables are copied instead: editing a linked one would damage its entry.
_LINKED_SUFFIXES = (".h5", ".pt", ".pth")


@dataclass(frozen=True)
class Entry:
    """The files that one expensive job has made."""

    folder: Path

    @property
    def label(self) -> str:
        """What it was put under, such as an experiment's name."""
        return self.folder.parent.name.rpartition("-")[0]

    @property
    def saved_s(self) -> float:
        """When it was put there [s since the epoch]."""
        return self._manifest.stat().st_mtime if self._manifest.is_file() else 0

    @property
    def files(self) -> dict[str, Path]:
        """Its files, by their names."""
        return {name: self.folder / name for name in Manifest.read(self._manifest).digests}

    def is_intact(self) -> bool:
        """Return whether none of its files is missing or changed, and otherwise warn."""
        digests = Manifest.read(self._manifest).digests
        with contextlib.suppress(OSError):
            if digests and all(sha256_file(self.folder / n) == digests[n] for n in digests):
                return True
        LOG.warning("warning: %s can't be reused: its files are damaged", self.folder)
        return False

    def restore(self, outputs: Mapping[str, Path]) -> None:
        """Write some of its files, with their metadata, to the paths that their names map to."""
        for name, path in _with_metadata(outputs).items():
            if (self.folder / name).is_file():
                with atomic_file(path) as temporary:
                    _link_or_copy(self.folder / name, temporary)

    def delete(self) -> None:
        """Delete its own files, and the folders that this empties. A user's files stay."""
        own = {*self.files.values(), self._manifest, *self.folder.glob("kept_for/*")}
        # Unlike the names in an untrusted manifest, `rglob` follows no link out of the folder.
        for path in own.intersection(self.folder.rglob("*")):
            path.unlink(missing_ok=True)
        for folder in (*sorted(self.folder.rglob("*/"), reverse=True), self.folder):
            with contextlib.suppress(OSError):
                folder.rmdir()
        with contextlib.suppress(OSError):
            self.folder.parent.rmdir()

    @property
    def _manifest(self) -> Path:
        return self.folder / MANIFEST_NAME


@dataclass(frozen=True)
class ResultStore:
    """The store, as one study sees it.

    Attributes:
        root: The study's folder `SAVED_MODELS` or `SAVED_SHARDS`.
    """

    root: Path

    def own(self, name: str = "*") -> list[Entry]:
        """Return the study's entries of a name, such as `shard00`; newest first."""
        entries = (Entry(path.parent) for path in self.root.glob(f"*/{name}/{MANIFEST_NAME}"))
        # The names of unfinished ones start with a dot.
        finished = [entry for entry in entries if not entry.folder.name.startswith(".")]
        return sorted(finished, key=lambda entry: -entry.saved_s)

    def find(self, name: str) -> list[Entry]:
        """Return the `own` entries of a name, and then those of the other studies."""
        roots = (results / self.root.name for results in known_results(Path()))
        others = [ResultStore(root) for root in roots if root.resolve() != self.root.resolve()]
        return [entry for store in (self, *others) for entry in store.own(name)]

    def put(self, label: str, key: object, name: str, files: Mapping[str, Path | str]) -> Entry:
        """Add an entry atomically.

        Args:
            label: How the name of its parent folder starts.
            key: What made it. Entries of one label and key share their parent folder.
            name: Its own folder's name.
            files: By their names, the files to keep with their metadata, or texts to write.

        Raises:
            InputError: If the disk is full, or the store isn't writable.
        """
        folders = self._free_folders(label, key, name)
        folder = next(folders)
        # The nodes of a cluster may have the same process IDs.
        staging = folder.with_name(f".{name}.{secrets.randbelow(10**18)}.tmp")
        try:
            _fill(staging, files)
            while not _has_renamed(staging, folder):
                folder = next(folders)
        except OSError as error:
            raise_for_disk_error(error, folder)
            raise
        finally:
            remove(staging)
        return Entry(folder)

    def remove_unfinished(self) -> None:
        """Remove what killed jobs have left of their entries. None of the study's jobs may run."""
        for staging in self.root.glob("*/.*.tmp"):
            remove(staging)
            with contextlib.suppress(OSError):
                staging.parent.rmdir()

    def is_forced(self, job: str) -> bool:
        """Return whether a job, such as `unet/fold0_seed0`, may use no entry."""
        return (self.root / "forced" / job).is_file()

    def set_forced(self, job: str, is_forced: bool) -> None:
        """Let a job use no entry until it has finished, even if it is killed; or end that."""
        if is_forced:
            write_text(self.root / "forced" / job, "")
        else:
            (self.root / "forced" / job).unlink(missing_ok=True)

    def is_upgraded_from(self, release: str) -> bool:
        """Return whether Quorum's code differs from a release's by an upgrade, and by no edit."""
        return release != __version__ and read_text(self.note_release(), 1) == _source_digest()

    def note_release(self) -> Path:
        """Note the code with which this release first runs the study; return the note's file."""
        path = self.root / "releases" / __version__
        if not path.is_file():
            with atomic_file(path, is_shared=True) as temporary:
                temporary.write_text(_source_digest(), encoding="utf-8")
        return path

    def _free_folders(self, label: str, key: object, name: str) -> Iterator[Path]:
        for attempt in itertools.count():
            folder = self.root / f"{label}-{sha256_text(f'{key} {attempt}')[:8]}" / name
            if not os.path.lexists(folder):
                yield folder


@functools.cache
def _source_digest() -> str:
    """Return a digest that changes with any edit of Quorum's Python files."""
    paths = {*PACKAGE.rglob("*.py"), *SCRIPTS.glob("*/*.py"), *WORKFLOW.glob("extensions/**/*.py")}
    return hashlib.sha256(b"".join(map(Path.read_bytes, sorted(paths)))).hexdigest()


def _fill(folder: Path, files: Mapping[str, Path | str]) -> None:
    paths = {name: path for name, path in files.items() if isinstance(path, Path)}
    metadata = {name: path for name, path in _with_metadata(paths).items() if path.is_file()}
    contents: dict[str, Path | str] = {**metadata, **files}
    digests = {}
    for name, content in contents.items():
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        if isinstance(content, str):
            path.write_text(content, encoding="utf-8")
        else:
            _link_or_copy(content, path)
        flush_to_disk(path)
        digests[name] = sha256_file(path)
    Manifest(digests).write(folder / MANIFEST_NAME)


def _has_renamed(staging: Path, folder: Path) -> bool:
    """Give a finished entry its name; return False if another job has just taken that."""
    folder.parent.mkdir(exist_ok=True)
    try:
        staging.rename(folder)
    except OSError:
        if folder.is_dir():
            return False
        raise
    flush_to_disk(folder.parent)
    return True


def _with_metadata(files: Mapping[str, Path]) -> dict[str, Path]:
    metadata = {
        f"{name}-metadata.json": Path(f"{path}-metadata.json")
        for name, path in files.items()
        if path.suffix == ".csv"
    }
    return metadata | dict(files)


def _link_or_copy(source: Path, target: Path) -> None:
    if source.suffix in _LINKED_SUFFIXES:
        # It fails across disks, and on some file systems.
        with contextlib.suppress(OSError):
            os.link(source, target)
            return
    target.touch()
    copy_permissions(source, target)
    shutil.copyfile(source, target)
