"""The record of a run, `record.json`. This module imports no torch, so that reports can read it."""

import json
from pathlib import Path
from typing import Literal, TypeAlias

from pydantic import ConfigDict, Field, JsonValue

from quorum.core.errors import reading
from quorum.core.files import write_text
from quorum.core.formats import RECORD_FORMAT
from quorum.core.settings import Settings
from quorum.core.yaml_files import Block, differing_keys
from quorum.learning.training.run_spec import RunSpec
from quorum.migrations.records import migrate_record

HistoryRow: TypeAlias = dict[str, float]
"""One step in the table `history`: step, epoch, losses, learning rate, time, validation."""

_DIGEST_CHANGES = {
    "data": "the samples or their split have changed",
    "sources": "the samples' patients or original masks have changed",
    "start": "the starting weights have changed",
    "code": "the training's code has changed",
    "own_code": "your own code has changed",
    "named_files": "a file that init_args names has changed",
}
_MAX_NAMED_CHANGES = 8


class CalibrationSummary(Settings):
    """What a task chose on the validation fold, as far as the table `runs` shows it."""

    # A Dice is undefined if no sample has a mask.
    model_config = ConfigDict(allow_inf_nan=True)

    validation_dice: float | None = None
    """Mean Dice with these choices."""
    threshold: float | None = None
    """Probability from which a voxel belongs to the mask."""
    postprocess: str | None = None
    """The steps of post-processing, joined by `+`; for whole images, a phrase."""
    temperature: float | None = None
    """What the logits are divided by."""
    is_flipped: bool | None = None
    """Whether predictions are averaged over flips."""
    gain_flips: float | None = None
    """Dice with flips minus Dice without."""
    gain_postprocess: float | None = None
    """Dice with post-processing minus Dice without."""
    details: dict[str, JsonValue] = Field(default_factory=dict)
    """Whatever else the task wants on record."""


class CompileTrial(Settings):
    """The result of timing a few steps with and without `torch.compile`."""

    is_faster: bool = False
    """Whether the remaining steps save more time than the compiling takes."""
    plain_step_s: float | None = None
    """Median time of a step without compiling [s]; empty if it wasn't measured."""
    compiled_step_s: float | None = None
    """The same with compiling [s]."""
    compiling_s: float | None = None
    """Time of the first compiled step, which includes the compiling [s]."""


class SpeedRecord(Settings):
    """The block `speed`, as it was resolved on the run's machine."""

    device: str
    """`cpu`, `cuda` or `mps`."""
    precision: Literal["fp32", "bf16", "fp16"]
    """The precision."""
    is_channels_last: bool
    """Whether the memory layout was channels-last."""
    is_compiled: bool
    """Whether the network was compiled."""
    compiling: CompileTrial | None = None
    """The measurement behind `is_compiled: auto`."""


class TrainingStatistics(Settings):
    """How a training went. A baseline has only `num_parameters`."""

    num_parameters: int
    """Number of fitted parameters."""
    num_steps: int = 0
    """Number of optimizer steps."""
    best_step: int | None = None
    """The step whose weights were kept."""
    num_gpus: int = 0
    """Number of GPUs."""
    speed: SpeedRecord | None = None
    """The settings for speed that were used."""
    training_s: float | None = None
    """Time in the steps themselves [s]."""
    earlier_sessions_s: float = 0.0
    """Time of the interrupted jobs before the last one, up to their last checkpoints [s]."""
    data_sha256: str | None = None
    """Digest of the training and validation samples."""
    strategy: dict[str, JsonValue] = Field(default_factory=dict)
    """What the experiment's strategy wants on record."""


class HardwareUsage(Settings):
    """The machine that a run used, and how much of it."""

    processor: str
    """Name of the processor."""
    threads: int
    """Number of threads."""
    cpu_s: float
    """Processor time, with that of child processes [s]."""
    peak_memory_mb: int
    """Peak memory of the process [MB]."""
    peak_memory_children_mb: int
    """Peak memory of its largest child process [MB]."""
    gpu: str | None = None
    """Name of the GPU, if one was used."""
    gpu_peak_memory_mb: int | None = None
    """Peak memory on the GPU [MB]."""


class GitState(Settings):
    """The state of the clone that a run's code came from."""

    commit: str
    """The checked-out commit."""
    is_changed: bool
    """Whether there are uncommitted changes."""


class RunDigests(Settings):
    """What decides a run's model besides its `RunSpec`."""

    data: str
    """Of the training and validation samples."""
    sources: str
    """Of their patients, and of the masks before resampling, which choose the post-processing."""
    start: str | None = None
    """Of the file with the starting weights; empty without one."""
    code: str
    """Of the code that trains the network and chooses its post-processing."""
    own_code: str | None = None
    """Of the user's part of that code; empty without any."""
    named_files: str | None = None
    """Of the files that the `init_args` of the user's classes name; empty without any."""
    processes: int
    """How many trained together. Each has batches of its own."""


class ModelKey(Settings):
    """All that can change a model's predictions. It identifies checkpoints and saved models."""

    run: RunSpec
    """Only its `effective_values` count."""
    digests: RunDigests
    """The data, the starting weights and the code."""

    def entries(self) -> Block:
        """Return what counts, by dotted keys."""
        return self.run.effective_values() | self.digests.to_dict()

    def differences(self, new: ModelKey) -> list[str]:
        """Return the names of the `entries` that differ."""
        return differing_keys(self.entries(), new.entries())

    def differs_only_in_code(self, new: ModelKey) -> bool:
        """Return whether Quorum's code, which includes its planner, explains all differences."""
        if self.run.experiment.given_differences(new.run.experiment):
            return False
        settings = self.run.settings.effective_values() | new.run.settings.effective_values()
        return set(self.differences(new)) <= {"code", *settings}

    def describe_changes(self, new: ModelKey) -> str:
        """Return the `differences` in words, such as "max_steps was 400 and is 800"."""
        before, after = self.entries(), new.entries()
        names = self.differences(new)
        phrases = [phrase for name, phrase in _DIGEST_CHANGES.items() if name in names]
        # A new network or optimizer explains the other changes of its block, so it comes first.
        phrases += [
            f"{name} was {before.get(name, 'unset')} and is {after.get(name, 'unset')}"
            for name in sorted(names, key=lambda name: not name.endswith(".name"))
            if name not in _DIGEST_CHANGES
        ]
        if len(phrases) > _MAX_NAMED_CHANGES:
            phrases[_MAX_NAMED_CHANGES:] = [f"and {len(phrases) - _MAX_NAMED_CHANGES} more"]
        return "; ".join(phrases)


class RunRecord(Settings):
    """Everything about a run except its weights and its history."""

    run: RunSpec
    """Experiment, fold, seed and kind of data."""
    training: TrainingStatistics
    """How the training went."""
    calibration: CalibrationSummary = CalibrationSummary()
    """What was chosen on the validation fold."""
    num_patients: int
    """Number of training patients."""
    patients: tuple[str, ...] = ()
    """As in the model's file: the digest of each patient whom it has learned from."""
    duration_s: float
    """Time of the last job [s]."""
    hardware: HardwareUsage
    """The machine of the last job."""
    git: GitState | None = None
    """The state of the code; empty outside a clone."""
    extensions: dict[str, GitState | None] = Field(default_factory=dict)
    """Likewise for each of the user's extensions, by its name."""
    user_code: dict[str, str] = Field(default_factory=dict)
    """The text of the user's own modules that the training ran, by their dotted names."""
    made_by: dict[str, JsonValue]
    """The step's `quorum.core.provenance.Provenance`."""
    digests: RunDigests | None = None
    """Empty for a baseline, a probe up to 3.1, or a model that several sites trained together."""
    study_digest: str | None = None
    """Of all the study's samples and its split, when the run was last trained or restored.

    It isn't in the key, since held-out samples don't change a model.
    """

    @property
    def key(self) -> ModelKey | None:
        """The key of its model, if it has `digests`."""
        return ModelKey(run=self.run, digests=self.digests) if self.digests else None

    @property
    def total_duration_s(self) -> float:
        """Time of all jobs of the run [s], the interrupted ones up to their last checkpoints."""
        return self.duration_s + self.training.earlier_sessions_s

    def describe_mismatch(self, other: RunRecord) -> str:
        """Return what changed between this run and another of its experiment; "" if nothing did."""
        if self.study_digest != other.study_digest:
            return _DIGEST_CHANGES["data"]
        if not (self.key and other.key):
            return ""
        names = {"own_code", "named_files"}.intersection(self.key.differences(other.key))
        return "; ".join(_DIGEST_CHANGES[name] for name in sorted(names))

    def save(self, path: Path) -> None:
        """Write the record as JSON."""
        content = RECORD_FORMAT.header | self.to_dict()
        write_text(path, json.dumps(content, indent=1, sort_keys=True) + "\n")


def record_beside(model_file: Path) -> RunRecord | None:
    """Return the record in a model's folder, if it has one. Errors are those of `load_record`."""
    path = model_file.resolve().with_name("record.json")
    return load_record(path) if path.is_file() else None


def load_record(path: str | Path) -> RunRecord:
    """Read a run's `record.json`.

    Raises:
        InputError: If the file is missing, no record, or from a later release.
    """
    origin = f"the record {path}"
    expected = (
        "the file record.json, which describes a finished training and is saved next to its "
        "model.pt"
    )
    with reading(origin, expected, "restore that file, or train the model again"):
        content, version = RECORD_FORMAT.read_json(path)
    return RunRecord.parse(migrate_record(content, version), origin)
