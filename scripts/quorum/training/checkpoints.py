"""The state of a run, and its checkpoints: atomic, identified by what made them, and safe against
corrupt files.

    <folder>/<key>/key.json                         what the key was computed from
    <folder>/<key>/step00000120-<sha256[:16]>.pt    the newest two are kept

The digest in the name is that of the file's content, so corrupt files are detected, and the
previous one is used. Runs with other settings, data or code have another key and therefore another
folder.
"""

import contextlib
import copy
import hashlib
import io
import json
import math
import re
import shutil
from dataclasses import dataclass, field
from pathlib import Path

import torch

from quorum.core.errors import InputError, reading
from quorum.core.files import sha256_text, write_whole
from quorum.core.logs import LOG

# ASSUME: losing 10 s of training is no loss (choice); small data sets have hundreds of epochs.
YOUNG_S = 10.0


def learning_rate(settings: dict, step: int) -> float:
    """Return the learning rate for a step (from 0): warm-up, then the schedule."""
    highest, schedule = settings["optimizer"]["learning_rate"], settings["schedule"]
    warmup = min(schedule["warmup_steps"], settings["max_steps"] // 2)
    if step < warmup:
        return highest * (step + 1) / (warmup + 1)
    done = (step - warmup) / max(1, settings["max_steps"] - warmup)
    if schedule["name"] == "cosine":
        return highest * 0.5 * (1 + math.cos(math.pi * done))
    if schedule["name"] == "polynomial":
        # ASSUME: the exponent 0.9 (Isensee 2021, 10.1038/s41592-020-01008-z).
        return highest * (1 - done) ** 0.9
    return highest


@dataclass
class State:
    """The progress of a run."""

    step: int = 0  # number of completed steps
    # One row per step: step, epoch, loss, learning_rate, duration_s, and validation results.
    history: list = field(default_factory=list)
    validated: int = 0  # the last validated step
    best: dict | None = None  # value, step and weights of the best validation
    num_worse: int = 0  # validations since then
    spent_s: float = 0.0  # up to the last checkpoint, like the energy
    energy_j: float | None = None  # None without a counter

    def is_validation_due(self, settings: dict) -> bool:
        """Return whether to validate the last step; without a fold for it, only the final one."""
        is_turn = self.step % settings["validate_every_steps"] == 0
        is_turn = is_turn and settings["has_validation_fold"]
        return (is_turn or self.step == settings["max_steps"]) and self.step > self.validated

    def is_checkpoint_due(self, settings: dict, next_epoch: int, age_s: float) -> bool:
        """Return whether a checkpoint is due: also at the end of an epoch, if the last is old."""
        is_turn = self.step % settings["checkpoint_every_steps"] == 0
        return is_turn or (next_epoch > self.history[-1]["epoch"] and age_s >= YOUNG_S)

    def is_over(self, settings: dict) -> bool:
        """Return whether all steps are done, or early stopping applies."""
        patience = settings["patience_validations"]
        is_stalled = patience is not None and self.num_worse >= patience
        return is_stalled or self.step >= settings["max_steps"]

    def note(self, found: dict, measure: tuple, network):
        """Record a validation's results, and the weights if they are the best so far."""
        self.validated, (name, direction) = self.step, measure
        self.history[-1] |= {f"validation_{key}": value for key, value in found.items()}
        sign = 1 if direction == "max" else -1
        if self.best is None or sign * found[name] > sign * self.best["value"]:
            # Copied as a whole, so that shared parameters stay shared.
            weights = copy.deepcopy(network).cpu().state_dict()
            self.best = {"value": found[name], "step": self.step, "weights": weights}
            self.num_worse = 0
        else:
            self.num_worse += 1
        words = ", ".join(f"{key} {value:.4f}" for key, value in found.items())
        LOG.info("step %d: %s in validation", self.step, words)


NAME = re.compile(r"step(\d{8})-([0-9a-f]{16})\.pt")
NUM_KEPT = 2


def open_folder(folder, parts: dict) -> Path:
    """Return a run's folder, named by a digest of its plan, data, code, fold and seed."""
    own = Path(folder, sha256_text(json.dumps(parts, sort_keys=True))[:16])
    with write_whole(own / "key.json", is_shared=True) as temporary:
        temporary.write_text(json.dumps(parts, indent=1, sort_keys=True) + "\n")
    return own


def save_checkpoint(folder, step: int, state: dict):
    """Write the state, of types that `torch.load(weights_only=True)` reads; keep the newest two."""
    stream = io.BytesIO()
    torch.save(state, stream)
    content = stream.getvalue()
    name = f"step{step:08d}-{hashlib.sha256(content).hexdigest()[:16]}.pt"
    with write_whole(Path(folder, name)) as temporary:
        temporary.write_bytes(content)
    others = [path for path in list_checkpoints(folder) if path.name != name]
    # The validation may follow a checkpoint of the same step, which this one then replaces.
    older = [path for path in others if int(NAME.fullmatch(path.name)[1]) != step]
    for path in set(others) - set(older[: NUM_KEPT - 1]):
        path.unlink(missing_ok=True)


def list_checkpoints(folder) -> list:
    """Return the paths of all checkpoints, newest first."""
    paths = [path for path in Path(folder).glob("step*.pt") if NAME.fullmatch(path.name)]
    return sorted(paths, reverse=True)


def load_newest(folder):
    """Return the state of the newest valid checkpoint, or None; corrupt ones are logged."""
    for path in list_checkpoints(folder):
        content = path.read_bytes()
        if hashlib.sha256(content).hexdigest()[:16] == NAME.fullmatch(path.name)[2]:
            return torch.load(io.BytesIO(content), weights_only=True, map_location="cpu")
        LOG.warning("the checkpoint %s is corrupt; using the previous one", path.name)
    return None


def find_state(folder, parts: dict, *, resumed=None) -> tuple:
    """Return a run's folder of checkpoints, or `resumed` if it fits, and the newest state."""
    if not resumed:
        own = open_folder(folder, parts)
        return own, load_newest(own)
    refuse_other_run(resumed, parts)
    state = load_newest(resumed)
    if state is None:
        raise InputError(f"{resumed} has no valid checkpoint", "a complete file step*.pt",
                         "remove --resume to start this run from its own checkpoints")  # fmt: skip
    return Path(resumed), state


def refuse_other_run(resumed, parts: dict):
    """Raise an InputError unless a folder has checkpoints of exactly the run with these `parts`."""
    with reading(f"the checkpoints in {resumed}", "a folder with key.json", "correct --resume"):
        other = json.loads(Path(resumed, "key.json").read_text())
    if differing := differences(other, json.loads(json.dumps(parts))):
        raise InputError(
            f"the checkpoints in {resumed} belong to another run: {'; '.join(differing)}",
            "checkpoints of the same plan, data, code, fold, seed and number of processes",
            "remove --resume to start this run from its own checkpoints",
        )


def differences(theirs, ours, place: str = "") -> list:
    """Return the differences between two nested values as text, by dotted key."""
    if isinstance(theirs, dict) and isinstance(ours, dict):
        keys = sorted({*theirs, *ours})
        pairs = ((f"{place}.{key}".strip("."), theirs.get(key), ours.get(key)) for key in keys)
        return [text for name, a, b in pairs for text in differences(a, b, name)]
    return [] if theirs == ours else [f"{place} was {theirs} and is {ours}"]


def remove_folder(own):
    """Remove a run's checkpoints after it succeeded, and their parent folder if empty."""
    shutil.rmtree(own, ignore_errors=True)
    with contextlib.suppress(OSError):
        Path(own).parent.rmdir()
