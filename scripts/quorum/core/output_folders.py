"""Fill a folder with a command's outputs, and leave everything else in it alone.

The folder belongs to its user, so it is never replaced: it may be private, shared or mounted. Its
manifest lists the files that Quorum wrote, and only these are replaced or removed, if unedited.

Writing is a transaction with a redo log, as in a database. The new files are staged in a hidden
subfolder, and writing their manifest there commits them. Then they move into place, the manifest
last. If a command dies before the commit, the earlier output is intact. If it dies later, the next
command completes the move.
"""

import contextlib
import errno
import json
import os
import shutil
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from quorum.core.errors import InputError
from quorum.core.files import (
    atomic_file,
    copy_permissions,
    flush_to_disk,
    lock_file,
    raise_for_disk_error,
    read_text,
    remove,
    sha256_file,
    temporary_next_to,
    write_text,
)
from quorum.core.protected_inputs import check_not_inputs

MANIFEST_NAME = ".quorum-files.json"
"""The `Manifest` of an output folder. Only a complete output has one."""
UNFINISHED_NAME = ".quorum-unfinished"
"""The subfolder in which a command works."""

_LOCK_NAME = ".quorum-lock"
# The manifest's entry for the folder itself holds the kind of output.
_KIND_KEY = "."
_MAX_MANIFEST_MB = 1000
_SNAKEMAKE_MARKER = ".snakemake_timestamp"
# File browsers, Python and Snakemake add these to a folder. They hold nobody's work.
_DISPOSABLE_PATTERNS = (".DS_Store", "._*", "Thumbs.db", "__pycache__/*.pyc", _SNAKEMAKE_MARKER)


class Manifest(NamedTuple):
    """The files that Quorum wrote into a folder."""

    digests: Mapping[str, str]
    """The SHA-256 of each file, by its relative path."""
    kind: str | None = None
    """See `open_output`."""

    @staticmethod
    def read(path: Path) -> Manifest:
        """Read an untrusted manifest. One that is missing or damaged lists no file."""
        try:
            entries = {**json.loads(read_text(path, _MAX_MANIFEST_MB))}
        except OSError, TypeError, ValueError, RecursionError:
            return Manifest({})
        kind = entries.pop(_KIND_KEY, None)
        return Manifest({name: entries[name] for name in entries if _stays_inside(name)}, kind)

    def write(self, path: Path) -> None:
        """Write it atomically."""
        entries = {**self.digests, _KIND_KEY: self.kind} if self.kind else self.digests
        write_text(path, json.dumps(entries, indent=1, sort_keys=True) + "\n")


class OutputFolder:
    """A folder that `open_output` has locked for one command.

    Attributes:
        path: The folder.
        own_files: The files of the earlier output that are still there, edited or not, with the
            digests that they were written with.
        staging: An empty folder for the new files.
        checkpoints: Where to keep work that should survive an interruption, until `commit`.
    """

    def __init__(self, path: Path, kind: str | None) -> None:
        self.path = path
        self._kind = kind
        self._unfinished = path / UNFINISHED_NAME
        self.staging = self._unfinished / "staging"
        self.checkpoints = self._unfinished / "checkpoints"
        self._old_manifest = self._unfinished / "old.json"
        self._new_manifest = self._unfinished / "new.json"
        self.own_files: Mapping[str, str] = {}

    @property
    def has_output(self) -> bool:
        """Whether an earlier output is left. Hidden files don't count, as `rm *` spares them."""
        return any(not name.startswith(".") for name in self.own_files)

    def check_replaceable(self, names: Iterable[str]) -> None:
        """Check that writing or removing some files would destroy nothing of the user's.

        Raises:
            InputError: If one was edited, isn't Quorum's or is an input of the command, or its
                folder is a link or read-only.
        """
        names = sorted(names)
        if replaced := [name for name in names if name in self.own_files]:
            files = (self.path / name for name in replaced)
            check_not_inputs([self.path, *self._subfolders_of(replaced), *files])
        for folder in self._subfolders_of(names):
            _check_subfolder(folder)
        for name in names:
            path = self.path / name
            if not os.path.lexists(path):
                continue
            if name not in self.own_files:
                raise _in_the_way_error(
                    path,
                    "is in the output folder and would be replaced by a new output, but isn't "
                    "listed as a file that Quorum wrote, so it may be yours",
                )
            if not _has_digest(path, self.own_files[name]):
                raise _in_the_way_error(
                    path,
                    "was edited after Quorum wrote it, and your changes would be lost when this "
                    "command writes it again",
                )

    def check_staged(self) -> None:
        """Check that the staged files can take the place of the whole earlier output.

        Raises:
            InputError: As `check_replaceable`, or if the two outputs have no file name in common,
                and so aren't of one kind.
        """
        names = _content_names(self.staging)
        if self.has_output and self.own_files.keys().isdisjoint(names):
            raise _other_kind_error(self.path)
        self.check_replaceable(name for name in names if name not in self.own_files)

    def commit(self, kept: Collection[str] = ()) -> None:
        """Move the staged files into place, and remove the other `own_files` unless they are kept.

        Raises:
            InputError: As `check_replaceable`. The folder is then unchanged.
        """
        staged = file_digests(self.staging)
        digests = {name: self.own_files[name] for name in kept} | staged
        self.check_replaceable(self._changed_files(digests))
        _flush_folder(self.staging)
        for name in staged.keys() & self.own_files.keys():
            copy_permissions(self.path / name, self.staging / name)
        Manifest(self.own_files).write(self._old_manifest)
        Manifest(digests, self._kind).write(self._new_manifest)
        try:
            (self.path / MANIFEST_NAME).unlink(missing_ok=True)
        except PermissionError:
            # In a sticky folder, such as a shared scratch folder, a colleague's output has to stay.
            self._new_manifest.unlink()
            remove(self.checkpoints)
            raise
        self._move_into_place(digests)

    def _begin(self) -> None:
        """Complete or discard what a killed command left, and find the earlier output."""
        for folder in (self._unfinished, self.staging, self.checkpoints):
            _check_subfolder(folder)
        if self._new_manifest.exists():
            self.own_files = Manifest.read(self._old_manifest).digests
            digests = Manifest.read(self._new_manifest).digests
            self.check_replaceable(self._changed_files(digests))
            self._move_into_place(digests)

        digests, kind = Manifest.read(self.path / MANIFEST_NAME)
        self.own_files = {
            name: digest for name, digest in digests.items() if os.path.lexists(self.path / name)
        }
        if self.has_output and kind != self._kind:
            raise _other_kind_error(self.path)
        remove(self.staging)
        self.staging.mkdir(parents=True)

    def _subfolders_of(self, names: Iterable[str]) -> list[Path]:
        """Return the subfolders that lead to some files, the outer ones first."""
        return sorted({self.path / parent for name in names for parent in Path(name).parents[:-1]})

    def _changed_files(self, digests: Mapping[str, str]) -> list[str]:
        """Return the files that are still to be written or removed, for a new manifest."""
        return sorted({*_content_names(self.staging), *(self.own_files.keys() - digests.keys())})

    def _move_into_place(self, digests: Mapping[str, str]) -> None:
        """Carry out a commit. After a kill at any point, this can be repeated."""
        (self.path / MANIFEST_NAME).unlink(missing_ok=True)
        # The old files go first, so that the results of two commands are never mixed.
        outdated = [Path(name) for name in self._changed_files(digests) if name in self.own_files]
        for name in sorted(outdated, key=_is_page, reverse=True):
            (self.path / name).unlink(missing_ok=True)
        _move_content(self.staging, self.path)
        _remove_if_empty(self._subfolders_of(self.own_files.keys() - digests.keys()))
        os.replace(self._new_manifest, self.path / MANIFEST_NAME)
        flush_to_disk(self.path)
        # On NFS, a folder can't be removed while a deleted file in it is still open.
        shutil.rmtree(self._unfinished, ignore_errors=True)

    def _discard_uncommitted(self) -> None:
        if not self._new_manifest.exists():
            shutil.rmtree(self.staging, ignore_errors=True)
            remove(self._old_manifest)
            _remove_if_empty([self.checkpoints, self._unfinished])


@contextlib.contextmanager
def open_output(path: str | Path, *, kind: str | None = None) -> Iterator[OutputFolder]:
    """Lock a folder for a command. A missing folder is created, and stays only if it is written to.

    Args:
        path: The folder, or a link to it.
        kind: The command's name, if others write files of the same names, such as index.html.

    Raises:
        InputError: If another command is writing there, it holds another kind of output, the disk
            is full, or it isn't writable.
    """
    folder = Path(path)
    _check_writable(folder)
    busy = InputError(
        f"another command is writing to {folder} at the moment",
        "only one Quorum command at a time in an output folder",
        "wait until the other command has ended and try again, or choose another output folder",
    )
    output = OutputFolder(folder, kind)
    with contextlib.ExitStack() as cleanup:
        if not os.path.lexists(folder):
            cleanup.callback(_remove_if_empty, [folder])
        try:
            cleanup.enter_context(lock_file(folder.resolve() / _LOCK_NAME, if_busy=busy))
            output._begin()
            cleanup.callback(output._discard_uncommitted)
            yield output
        except Exception as error:
            raise_for_disk_error(error, folder)
            raise


@contextlib.contextmanager
def fill_folder(path: str | Path, *, kind: str | None = None) -> Iterator[Path]:
    """Yield an empty folder. If the block succeeds, its files replace the earlier output in `path`.

    Raises:
        InputError: As `open_output` and `OutputFolder.check_staged`.
    """
    with open_output(path, kind=kind) as output:
        output.check_replaceable(output.own_files)
        yield output.staging
        output.check_staged()
        output.commit()


def check_output_folder(
    path: Path, *, kind: str | None = None, source: Path | None = None, adds: bool = False
) -> None:
    """Check that a command will be able to fill its folder. Call this before long work.

    Args:
        path: The folder.
        kind: See `open_output`.
        source: The command's input. In that folder, the outputs would become inputs.
        adds: Whether the command keeps the earlier output, which may then have been edited.

    Raises:
        InputError: If the folder is the `source`, or as `open_output` and `check_replaceable`.
    """
    if not os.path.isdir(path):
        _check_writable(path)
        return
    if source and os.path.isdir(source) and source.samefile(path):
        what = f"{path} is the folder of both the inputs and the outputs"
        raise InputError(
            what,
            "separate folders, so that no input file is overwritten",
            "pass another folder as --out-folder",
        )
    with open_output(path, kind=kind) as output:
        if not adds:
            output.check_replaceable(output.own_files)


@contextlib.contextmanager
def atomic_folder(path: str | Path) -> Iterator[Path]:
    """Like `fill_folder`, for a rule: a new folder appears only when it is complete.

    Snakemake assumes that an output is finished if it exists.
    """
    if os.path.lexists(path):
        with fill_folder(path) as staging:
            yield staging
        return
    with temporary_next_to(Path(path)) as staging:
        staging.mkdir()
        yield staging
        _flush_folder(staging)
        publish_folder(staging, Path(path))


def publish_folder(finished: Path, destination: Path) -> None:
    """Move a rule's finished folder to its destination, with a manifest.

    Raises:
        InputError: If the destination exists, and can't be filled.
    """
    if not os.path.lexists(destination):
        Manifest(file_digests(finished)).write(finished / MANIFEST_NAME)
        destination.parent.mkdir(parents=True, exist_ok=True)
        os.replace(finished, destination)
        return
    with open_output(destination) as output:
        output.check_replaceable({*output.own_files, *_content_names(finished)})
        _move_content(finished, output.staging)
        output.commit()
    remove(finished)


def find_users_files(folder: Path) -> list[Path]:
    """Return the files that were added or edited in a folder that has a manifest.

    It can hold a whole collection of scans, so the DICOM files that Quorum wrote aren't read.
    """
    if not (folder / MANIFEST_NAME).is_file():
        return []
    digests = Manifest.read(folder / MANIFEST_NAME).digests
    paths = {name: folder / name for name in _content_names(folder)}
    return [
        path
        for name, path in paths.items()
        if path.is_file() and not path.is_symlink()
        if name not in digests or (path.suffix != ".dcm" and sha256_file(path) != digests[name])
    ]


def file_digests(folder: Path) -> dict[str, str]:
    """Return the SHA-256 of the files below a folder, as a manifest lists them."""
    return {name: sha256_file(folder / name) for name in _content_names(folder)}


def updated_at(path: Path) -> float:
    """Return when a rule last wrote or touched a file [s since the epoch].

    If the rule's output is the file's folder, `--touch` only renews Snakemake's marker in it.
    """
    files = (path, path.with_name(_SNAKEMAKE_MARKER))
    return max(file.stat().st_mtime for file in files if file.is_file())


def _content_names(folder: Path) -> list[str]:
    """Return the relative paths of the files and links below a folder, without its manifest."""
    paths = (path for path in folder.rglob("*") if path.is_symlink() or not path.is_dir())
    return sorted(
        path.relative_to(folder).as_posix()
        for path in paths
        if not any(path.match(pattern) for pattern in (MANIFEST_NAME, *_DISPOSABLE_PATTERNS))
    )


def _stays_inside(name: str) -> bool:
    return not Path(name).anchor and ".." not in Path(name).parts


def _has_digest(path: Path, digest: str) -> bool:
    return path.is_file() and not path.is_symlink() and sha256_file(path) == digest


def _is_page(path: Path) -> bool:
    return path.suffix == ".html"


def _check_writable(folder: Path) -> None:
    """Check that the user may write to a folder or, if it is missing, create it."""
    real = Path(os.path.realpath(folder))
    existing = next(filter(os.path.lexists, (real, *real.parents)))
    if not existing.is_dir():
        raise InputError(
            f"the outputs can't be saved, because {existing} is a file, not a folder",
            "an output path that is a folder, or where one can be created",
            "choose another output folder, or rename that file",
        )
    if not os.access(existing, os.W_OK | os.X_OK):
        raise InputError(
            f"the folder {existing} can't be written to",
            "permission to write there",
            "change its permissions or ask its owner to, or choose another folder",
        )


def _check_subfolder(folder: Path) -> None:
    if folder.is_symlink() or folder.is_file():
        raise _in_the_way_error(
            folder,
            "is a link or a file, but Quorum needs to create a folder of that name for its outputs",
        )
    if folder.exists():
        _check_writable(folder)


def _move_content(source: Path, destination: Path) -> None:
    """Move a folder's content into another. Tables and pages come after what they describe."""
    destination.mkdir(exist_ok=True)
    for path in sorted(source.glob("*"), key=lambda path: (path.is_file(), _is_page(path), path)):
        if path.is_dir() and not path.is_symlink():
            _check_subfolder(destination / path.name)
            _move_content(path, destination / path.name)
        else:
            _move_file(path, destination / path.name)
    flush_to_disk(destination)


def _move_file(source: Path, destination: Path) -> None:
    try:
        os.replace(source, destination)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        # Another disk is mounted on a subfolder.
        with atomic_file(destination) as temporary:
            shutil.copyfile(source, temporary)
        source.unlink()


def _flush_folder(folder: Path) -> None:
    for path in [*folder.rglob("*"), folder]:
        flush_to_disk(path)


def _remove_if_empty(folders: Iterable[Path]) -> None:
    for folder in sorted(folders, reverse=True):
        with contextlib.suppress(OSError):
            folder.rmdir()


def _other_kind_error(folder: Path) -> InputError:
    return InputError(
        f"{folder} holds another kind of output of Quorum, which this command would delete",
        "an empty output folder, or one that this same command wrote earlier",
        "choose another output folder",
    )


def _in_the_way_error(path: Path, problem: str) -> InputError:
    return InputError(
        f"{path} {problem}",
        "the output folder to hold only unedited files that Quorum wrote",
        "move it out of that folder, or choose another output folder",
    )
