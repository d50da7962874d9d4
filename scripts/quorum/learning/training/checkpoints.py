"""Checkpoints: written atomically, identified by what made them, and safe against corrupt files.

    <root>/<key>/key.json                         what the key was computed from
    <root>/<key>/step00000120-<sha256[:16]>.pt    the newest two are kept

The digest in the name is that of the file's content, so a corrupt file is detected, and the
previous one is used. Runs with other settings, data or code have another key and therefore another
folder.
"""

import contextlib
import hashlib
import io
import json
import re
from collections.abc import Mapping
from pathlib import Path
from typing import TypeAlias

import torch

from quorum.core.errors import InputError, reading
from quorum.core.files import atomic_file, sha256_text
from quorum.core.logs import LOG

RunKey: TypeAlias = Mapping[str, object]
"""What identifies a run's checkpoints, as JSON."""

_NUM_KEPT = 2
_DIGEST_LENGTH = 16
_FILE_NAME = re.compile(r"step\d{8}-[0-9a-f]{16}\.pt")
_REMOVE_RESUME = (
    "remove --resume; the training then continues from its own checkpoints, or starts afresh if "
    "it has none"
)


def find_checkpoint(
    root: Path, key: RunKey, *, resume: Path | None = None
) -> tuple[Path, dict[str, object] | None]:
    """Return a run's folder of checkpoints, and the content of the newest valid one, if any.

    Args:
        root: The folder below which each key has its own.
        key: What identifies the run.
        resume: A folder of checkpoints to use instead.

    Raises:
        InputError: If `resume` belongs to another run, or has no valid checkpoint.
    """
    if resume is None:
        folder = make_folder(root, key)
        if not list_checkpoints(folder):
            _explain_unused_checkpoints(root, key)
        return folder, load_newest(folder)
    _check_same_run(resume, key)
    checkpoint = load_newest(resume)
    if checkpoint is None:
        raise InputError(
            f"the folder {resume}, given as --resume, has no valid checkpoint",
            "an undamaged file named step*.pt to continue the training from",
            _REMOVE_RESUME,
        )
    return resume, checkpoint


def make_folder(root: Path, key: RunKey) -> Path:
    """Create the folder of a key below `root`, with its `key.json`, and return it."""
    folder = root / sha256_text(json.dumps(key, sort_keys=True))[:_DIGEST_LENGTH]
    with atomic_file(folder / "key.json", is_shared=True) as temporary:
        temporary.write_text(json.dumps(key, indent=1, sort_keys=True) + "\n", encoding="utf-8")
    return folder


def save_checkpoint(folder: Path, step: int, checkpoint: Mapping[str, object]) -> None:
    """Write a checkpoint, and delete all others except the one before.

    It may hold only tensors and plain values, which `weights_only=True` reads.
    """
    stream = io.BytesIO()
    torch.save(checkpoint, stream)
    content = stream.getvalue()
    prefix = f"step{step:08d}-"
    new_path = folder / f"{prefix}{_digest(content)}.pt"
    with atomic_file(new_path) as temporary:
        temporary.write_bytes(content)

    # A step is saved again after its validation. The earlier file of that step is then deleted,
    # so that the two files that are kept are of different steps.
    paths = list_checkpoints(folder)
    of_other_steps = [path for path in paths if not path.name.startswith(prefix)]
    kept = {new_path, *of_other_steps[: _NUM_KEPT - 1]}
    for path in set(paths) - kept:
        path.unlink(missing_ok=True)


def list_checkpoints(folder: Path) -> list[Path]:
    """Return the paths of all checkpoints, newest first."""
    paths = [path for path in folder.glob("step*.pt") if _FILE_NAME.fullmatch(path.name)]
    return sorted(paths, reverse=True)


def load_newest(folder: Path) -> dict[str, object] | None:
    """Return the newest valid checkpoint, or None. Corrupt ones are logged and skipped."""
    for path in list_checkpoints(folder):
        content = path.read_bytes()
        if path.stem.endswith(_digest(content)):
            return dict(torch.load(io.BytesIO(content), weights_only=True, map_location="cpu"))
        LOG.warning(
            "warning: the checkpoint %s is corrupt, so the training resumes from the previous "
            "one, if there is any",
            path.name,
        )
    return None


def remove_folder(folder: Path) -> None:
    """Remove a run's checkpoints after it succeeded, and the folders that this empties."""
    # `--resume` can name a user's folder, with other files in it.
    for path in folder.glob("*"):
        is_unfinished = path.match(".step*.tmp.pt")
        if _FILE_NAME.fullmatch(path.name) or path.name == "key.json" or is_unfinished:
            path.unlink()
    with contextlib.suppress(OSError):
        folder.rmdir()
        folder.parent.rmdir()


def describe_differences(before: object, after: object, key: str = "") -> list[str]:
    """Return a phrase, with the dotted key, for each difference between two JSON values."""
    if isinstance(before, dict) and isinstance(after, dict):
        phrases = []
        for name in sorted({*before, *after}):
            inner_key = f"{key}.{name}" if key else name
            phrases += describe_differences(before.get(name), after.get(name), inner_key)
        return phrases
    return [] if before == after else [f"{key} was {before} and is {after}"]


def _explain_unused_checkpoints(root: Path, key: RunKey) -> None:
    """Log why a run starts from the beginning although it has checkpoints under another key."""
    key_as_json = json.loads(json.dumps(key))
    for path in sorted(root.glob("*/key.json")):
        with contextlib.suppress(OSError, ValueError):
            saved_key = json.loads(path.read_text(encoding="utf-8"))
            if saved_key.get("run") == key_as_json.get("run") and list_checkpoints(path.parent):
                reasons = "; ".join(describe_differences(saved_key, key_as_json))
                LOG.warning(
                    "warning: the training starts from the beginning. The checkpoints in %s "
                    "aren't used, because something has changed since they were saved: %s",
                    path.parent,
                    reasons,
                )


def _digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:_DIGEST_LENGTH]


def _check_same_run(folder: Path, key: RunKey) -> None:
    """Raise an `InputError` that lists the differences if a folder was made for another key."""
    with reading(
        f"the checkpoints in {folder}",
        "the folder of a training's checkpoints, which contains a file key.json",
        "pass such a folder as --resume, or remove that flag",
    ):
        saved_key = json.loads((folder / "key.json").read_text(encoding="utf-8"))
    # This turns tuples into lists, as in the saved key.
    key_as_json = json.loads(json.dumps(key))
    if differences := describe_differences(saved_key, key_as_json):
        raise InputError(
            f"the training can't be resumed, because the checkpoints in {folder} belong to "
            f"another run: {'; '.join(differences)}",
            "checkpoints that were saved with the same settings, data, code, fold, seed and "
            "number of processes",
            _REMOVE_RESUME,
        )
