"""Which finished models survive an upgrade: all, except those that a release declares wrong here.

The Snakefile imports this module, so it imports no torch.
"""

import functools
import hashlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from packaging.version import Version

from quorum import __version__
from quorum.config.types import KeepModels
from quorum.core.files import atomic_file, read_text
from quorum.core.paths import PACKAGE, SCRIPTS, WORKFLOW
from quorum.images.legend import Channel
from quorum.learning.training.run_spec import RunSpec


@dataclass(frozen=True)
class Fault[TrainingT]:
    """A mended fault, because of which some models are trained again, whatever `keep_models` says.

    Attributes:
        last_release: The last one that had it.
        what: A clause that follows "Quorum 3.0.0".
        affects: Whether it affected a training.
    """

    last_release: str
    what: str
    affects: Callable[[TrainingT], bool]


def _has_several_units(channels: Sequence[Channel]) -> bool:
    return len({channel.unit for channel in channels}) > 1


NETWORK_FAULTS: list[Fault[RunSpec]] = [
    Fault(
        "3.0.0",
        "gave channels of different units one intensity window",
        lambda run: _has_several_units(run.channels),
    ),
    Fault(
        "3.1.0",
        "let a private model depend on its training patients outside the privacy budget",
        lambda run: run.settings.is_private and (bool(run.structures) or run.fold == run.num_folds),
    ),
]
"""Those of networks and linear probes."""

NNUNET_FAULTS: list[Fault[Sequence[Channel]]] = [
    Fault("3.0.0", "let nnU-Net normalise all channels like the first", _has_several_units),
]


def describe_fault[TrainingT](
    faults: Iterable[Fault[TrainingT]], release: str, training: TrainingT
) -> str:
    """Return what was wrong with a training by some release; "" if nothing is known."""
    for fault in faults:
        if Version(release) <= Version(fault.last_release) and fault.affects(training):
            return f"Quorum {release} {fault.what}"
    return ""


def may_keep(release: str, saved_models: Path, keep_models: KeepModels) -> bool:
    """Return whether a release's model is kept although Quorum's code has changed since.

    With `auto`, an upgrade keeps it, but an edit of Quorum doesn't: its author wants to see the
    effect. The code counts as edited once it differs from what `note_release` has noted.
    """
    if keep_models != "auto":
        return bool(keep_models)
    if release == __version__:
        return False
    return read_text(note_release(saved_models), 1) == _source_digest()


def note_release(saved_models: Path) -> Path:
    """Note the code with which this release first runs a study, and return the note's file."""
    path = saved_models / "releases" / __version__
    if not path.is_file():
        with atomic_file(path, is_shared=True) as temporary:
            temporary.write_text(_source_digest(), encoding="utf-8")
    return path


@functools.cache
def _source_digest() -> str:
    """Return a digest that changes with any edit of Quorum's Python files."""
    digest = hashlib.sha256()
    for folder in (PACKAGE, SCRIPTS / "train", WORKFLOW / "extensions"):
        for path in sorted(folder.rglob("*.py")):
            digest.update(path.read_bytes())
    return digest.hexdigest()
