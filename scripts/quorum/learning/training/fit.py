"""Train the network of one run: load the samples, resume from a checkpoint, calibrate."""

import math
import os
from contextlib import AbstractContextManager
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import cast

import torch

from quorum.config.gpu_speedups import has_gpu_speedups
from quorum.config.planned import GPU_BUDGET, MIN_GPU_MEMORY_GB
from quorum.core import advice
from quorum.core.errors import InputError, Preempted
from quorum.core.logs import LOG
from quorum.data.samples.shards import SampleSet
from quorum.data.splits.split import RunSamples
from quorum.learning.planning.costs import FLOAT32_MEMORY_FACTOR
from quorum.learning.planning.fingerprint import spread_out
from quorum.learning.training import devices
from quorum.learning.training.apple_trial import find_step_problem
from quorum.learning.training.checkpoints import RunKey, find_checkpoint
from quorum.learning.training.copies import copies_asynchronously
from quorum.learning.training.crops import check_size
from quorum.learning.training.determinism import set_determinism
from quorum.learning.training.hardware import Hardware
from quorum.learning.training.local_copies import copy_to_local_disk
from quorum.learning.training.loop import Trainer
from quorum.learning.training.memory import MEGABYTE, device_memory, explaining_out_of_memory
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.precision import choose_speed
from quorum.learning.training.processes import ProcessGroup, explaining_lost_processes, launch
from quorum.learning.training.records import HistoryRow, SpeedRecord, TrainingStatistics
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.state import PREVIEW_STEP, Checkpoint
from quorum.learning.training.store import (
    BYTES_PER_VOX,
    Store,
    Stores,
    StreamedStore,
    fits_memory,
    have_one_size,
    load_store,
    store_digest,
)
from quorum.learning.training.task import AnyTask
from quorum.learning.training.trial_steps import compile_if_faster, find_batch_size

# ASSUME: a plan for this share of the memory makes up for an error in its estimate (choice).
_SMALLER_PLAN_SHARE = 0.75
# ASSUME: this many held-out samples show whether a network learns, in little time (choice).
_NUM_SHOWN_HELD_OUT = 8


@dataclass(frozen=True)
class TrainingData:
    """A study's samples, and which of them a run trains and is validated on."""

    samples: SampleSet
    parts: RunSamples
    earlier_patients: tuple[str, ...] = ()
    """The `patient_digest` of each patient that the starting weights have learned from."""

    @property
    def num_loaded(self) -> int:
        """The number of samples that training reads."""
        return len(self.parts.train) + len(self.parts.validate)


@dataclass(frozen=True)
class RunFolders:
    """Where a run writes while it trains. Without these, it writes nothing."""

    checkpoints: Path | None = None
    """The folder below which it keeps its checkpoints, and looks for them when it starts."""
    resume: Path | None = None
    """A folder of this very run's checkpoints that is elsewhere."""
    tensorboard: Path | None = None
    """The folder for its curves."""
    key: RunKey = field(default_factory=dict)
    """What identifies its checkpoints."""


@dataclass(frozen=True)
class TrainingResult:
    """What a finished training yields."""

    model: TrainedModel
    statistics: TrainingStatistics
    history: list[HistoryRow] = field(default_factory=list)
    """The rows of the table `history`; none for a baseline."""
    checkpoint_folder: Path | None = None
    """The run's checkpoints, which can go once the model is saved."""


def train(
    task: AnyTask,
    data: TrainingData,
    hardware: Hardware = Hardware(),  # noqa: B008 (it is frozen)
    folders: RunFolders = RunFolders(),
    *,
    trainer_type: type[Trainer] = Trainer,
) -> TrainingResult | None:
    """Train the network of `task.run`, and calibrate its best weights.

    Args:
        task: What to learn, from `quorum.learning.training.runs.prepare_run`.
        data: The samples, from there too.
        hardware: What the job may use.
        folders: Where to keep checkpoints and curves.
        trainer_type: A strategy's own kind of trainer.

    Returns:
        The result; None in all processes of a run except the first.

    Raises:
        Preempted: After SIGTERM. The same call resumes from the checkpoint.
        InputError: If the GPU is too small for the plan, memory runs out, a process is lost, or the
            loss explodes.
    """
    settings = task.settings
    check_size(settings, data.samples)
    set_determinism(settings)
    group = launch(hardware.devices, hardware.nodes)
    device = group.device.type
    _check_plan_fits(task, device)

    with _explaining_too_many_samples(data, device), explaining_lost_processes():
        is_streamed = must_stream(task, data, hardware, device)
        # Samples that are too many for a GPU may still fit into the host's memory.
        is_on_disk = is_streamed and must_stream(task, data, hardware, "cpu")
        if is_on_disk:
            data = replace(data, samples=copy_to_local_disk(data.samples))
        stores = open_stores(
            task, data, is_streamed=is_on_disk, may_stack=not is_streamed, workers=hardware.threads
        )
        if has_gpu_speedups() and copies_asynchronously(device) and not is_streamed:
            stores = stores._replace(train=_pad_if_fitting(task, data, stores.train, group.device))
        is_on_apple_gpu = group.device == devices.APPLE_GPU
        if is_on_apple_gpu and (problem := find_step_problem(trainer_type(task, stores, group))):
            devices.give_up_apple_gpu(problem)
            group = ProcessGroup(devices.CPU)
            device = group.device.type
        folder = None
        checkpoint = None
        if folders.checkpoints is not None:
            folder, content = find_checkpoint(
                folders.checkpoints, folders.key, resume=folders.resume
            )
            checkpoint = cast(Checkpoint | None, content)
        trainer = trainer_type(task, stores, group, checkpoint_folder=folder, checkpoint=checkpoint)
    if checkpoint is not None:
        LOG.info("resuming after step %d", trainer.state.step)

    batch = f"{settings.batch_size} crops of {list(settings.train_crop_vox)}"
    when = f"in a run of {settings.network.name} on {batch}"
    held_out = _held_out_to_show(task, data, group.device)
    with (
        explaining_out_of_memory(device, when, _less_memory(task.run), _smaller_plan(task.run)),
        explaining_lost_processes(),
    ):
        compile_if_faster(trainer)
        trainer.fit(workers=hardware.threads, tensorboard=folders.tensorboard, held_out=held_out)
        if not group.is_main:
            return None
        if trainer.must_stop or trainer.got_sigterm:
            raise Preempted
        return finish_training(trainer)


def finish_training(trainer: Trainer) -> TrainingResult:
    """Return a trainer's best weights with their calibration, and the training's statistics.

    Raises:
        InputError: If the weights aren't finite.
        RuntimeError: If it has never been validated, and so has no best weights.
    """
    state = trainer.state
    if state.best is None:
        raise RuntimeError("the trainer hasn't been validated")
    # Batch normalisation's running statistics can overflow while the loss stays finite.
    for name, values in state.best["weights"].items():
        if not values.isfinite().all():
            raise InputError(
                f"the training diverged: the network's {name} isn't finite (it contains NaN or "
                "infinity)",
                "weights that are all finite numbers",
                "lower optimizer.learning_rate in your training settings, and train again",
            )
    if trainer.graph:
        trainer.graph.release()
    network = trainer.average.module.eval()
    network.load_state_dict(state.best["weights"])
    with torch.inference_mode():
        calibration = trainer.task.finish(network, trainer.speed.predictor(network), trainer.stores)

    statistics = TrainingStatistics(
        num_parameters=sum(parameter.numel() for parameter in network.parameters()),
        num_steps=state.step,
        best_step=state.best["step"],
        num_gpus=0 if trainer.device.type == "cpu" else trainer.group.world_size,
        speed=SpeedRecord(**asdict(trainer.speed), compiling=trainer.compile_trial),
        training_s=round(sum(row["duration_s"] for row in state.history), 3),
        earlier_sessions_s=round(trainer.earlier_sessions_s, 3),
        data_sha256=store_digest(*trainer.stores),
    )
    model = TrainedModel(trainer.task.run, network.cpu().state_dict(), calibration)
    return TrainingResult(model, statistics, state.history, trainer.checkpoint_folder)


def largest_batch_size(task: AnyTask, data: TrainingData, hardware: Hardware) -> int:
    """Return and log the largest batch that fits into one device's memory beside the samples."""
    check_size(task.settings, data.samples)
    set_determinism(task.settings)
    group = launch()
    with _explaining_too_many_samples(data, group.device.type):
        is_streamed = must_stream(task, data, hardware, group.device.type)
        stores = open_stores(task, data, is_streamed=is_streamed, workers=hardware.threads)
        size = find_batch_size(Trainer(task, stores, group), limit_mb=hardware.memory_mb)
    num_train = len(stores.train)
    num_validation = len(stores.validation)
    LOG.info("in memory: %d training samples and %d validation samples", num_train, num_validation)
    LOG.info("largest batch size that fits: %d crops (up to %d tested)", size, num_train)
    return size


def must_stream(task: AnyTask, data: TrainingData, hardware: Hardware, device: str) -> bool:
    """Return whether a job reads each batch from the shards instead of keeping all in memory."""
    if hardware.loading != "auto":
        return hardware.loading == "workers"
    num_voxels = data.samples.size_vox.prod(axis=1, dtype=int)
    return not fits_memory(
        int(num_voxels[[*data.parts.train, *data.parts.validate]].sum()),
        device=device,
        memory_mb=hardware.memory_mb,
        num_processes=hardware.devices,
        bytes_per_vox=_bytes_per_vox(task, data),
        step_mb=_planned_gpu_gb(task, device) * 1e9 / MEGABYTE,
    )


def open_stores(
    task: AnyTask,
    data: TrainingData,
    *,
    is_streamed: bool,
    may_stack: bool = True,
    workers: int = 0,
) -> Stores:
    """Return the training and validation samples, streamed or in the CPU's memory.

    With `may_stack`, samples of one size become one tensor, which can be moved to a GPU as a whole.
    """
    LOG.info("%d samples, loading: %s", data.num_loaded, "workers" if is_streamed else "memory")

    def open_store(indices: list[int]) -> Store:
        if may_stack and not is_streamed and have_one_size(data.samples, indices):
            return load_store(
                data.samples, indices, arrays=task.arrays, columns=task.columns, workers=workers
            )
        store = StreamedStore(data.samples, indices, arrays=task.arrays, columns=task.columns)
        if not is_streamed and not store.is_in_memory:
            store.keep_in_memory(workers)
        return store

    return Stores(open_store(data.parts.train), open_store(data.parts.validate))


def _bytes_per_vox(task: AnyTask, data: TrainingData) -> float:
    first = data.parts.train[0]
    num_bytes = sum(data.samples.array(name, first).nbytes for name in task.arrays)
    return max(BYTES_PER_VOX, num_bytes / math.prod(data.samples.size_vox[first].tolist()))


def _pad_if_fitting(task: AnyTask, data: TrainingData, store: Store, device: torch.device) -> Store:
    """Move training samples of several sizes to a GPU, if they fit there once they are padded.

    The GPU then cuts out the crops itself. Worker processes can't keep up with a fast one.
    """
    if not isinstance(store, StreamedStore):
        return store
    largest_vox = data.samples.size_vox[data.parts.train].max(axis=0).tolist()
    fits = fits_memory(
        len(store) * math.prod(largest_vox),
        device=device.type,
        bytes_per_vox=_bytes_per_vox(task, data),
        step_mb=_planned_gpu_gb(task, device.type) * 1e9 / MEGABYTE,
    )
    return store.padded(device) if fits else store


def _held_out_to_show(task: AnyTask, data: TrainingData, device: torch.device) -> Store | None:
    """Return some of the scored samples, if a long segmentation has no validation fold to show."""
    settings = task.settings
    is_long = settings.max_steps > 2 * PREVIEW_STEP or not settings.has_laptop_budget
    needs_curve = is_long and settings.task.predicts_masks and not settings.has_validation_fold
    if not (needs_curve and data.parts.score):
        return None
    indices = spread_out(data.parts.score, _NUM_SHOWN_HELD_OUT)
    return StreamedStore(
        data.samples, indices, arrays=task.arrays, columns=task.columns, device=device
    )


def _less_memory(run: RunSpec) -> str:
    """Return how to train in less memory, with at least as many crops per step."""
    settings = run.settings
    remedy = "reduce the experiment's crop_vox and training_crop_vox"
    if batch_size := settings.batch_size // 2:
        num_batches = math.ceil(settings.batch_size * settings.accumulate_batches / batch_size)
        remedy = run.experiment.how_to_set(batch_size=batch_size, accumulate_batches=num_batches)
    return f"{_fewer_jobs()}; otherwise, {remedy}"


def _fewer_jobs() -> str:
    flags = advice.flags("--resources gpu_share=1")
    return f"if other jobs share that memory, run fewer at once ({flags})"


def _smaller_plan(run: RunSpec) -> str | None:
    """Return how to plan for less GPU memory, if that would shrink the run's crops or batches."""
    plan = run.experiment.plan
    if plan is None or plan.memory_gb is None or (run.settings.budget or 0) < GPU_BUDGET:
        return None
    chosen = {key for choice in plan.choices for key in choice.values}
    if not {"crop_vox", "batch_size"} <= chosen:
        return None
    return _plan_for(run, _SMALLER_PLAN_SHARE * min(plan.memory_gb, run.settings.gpu_memory_gb))


def _plan_for(run: RunSpec, memory_gb: float) -> str:
    whole_gb = max(math.floor(memory_gb), MIN_GPU_MEMORY_GB)
    return run.experiment.how_to_set(gpu_memory_gb=whole_gb)


def _planned_gpu_gb(task: AnyTask, device: str) -> float:
    """Return the GPU memory that the plan expects a step to take [GB]; 0 without plan or GPU."""
    plan = task.run.experiment.plan
    if device == "cpu" or plan is None or plan.memory_gb is None:
        return 0
    return plan.memory_gb * _growth_by_precision(task, device)


def _growth_by_precision(task: AnyTask, device: str) -> int:
    """Return how many times its planned memory a step may take in the device's precision."""
    is_fp32 = choose_speed(task.settings.speed, device).precision == "fp32"
    return FLOAT32_MEMORY_FACTOR if is_fp32 else 1


def _check_plan_fits(task: AnyTask, device: str) -> None:
    """Raise an InputError if the plan was made for more memory than the GPU has, and needs it."""
    needed_gb = _planned_gpu_gb(task, device)
    if not needed_gb:
        return
    total_gb = device_memory(device).total_mb * MEGABYTE / 1e9
    fitting_gb = total_gb / _growth_by_precision(task, device)
    if needed_gb <= total_gb:
        return
    plan = task.run.experiment.plan
    if task.settings.gpu_memory_gb > fitting_gb:
        remedy = _plan_for(task.run, fitting_gb)
    elif plan and any("batch_size" in choice.values for choice in plan.choices):
        remedy = (
            "reduce train_model.crop_vox (the size of the input patch), set "
            "train_model.batch_size yourself to skip this check"
        )
    else:
        return  # The user has chosen the batch, and may know better than the estimate.
    raise InputError(
        f"the planned training needs about {needed_gb:.1f} GB on this GPU, which has "
        f"{total_gb:.1f} GB",
        "a training that fits into the GPU's memory",
        f"{remedy}, or use the CPU with QUORUM_DEVICE=cpu",
    )


def _explaining_too_many_samples(data: TrainingData, device: str) -> AbstractContextManager[None]:
    when = f"before the first step, while loading {data.num_loaded} samples and the network"
    fix = f"{_fewer_jobs()}; otherwise, give the job more memory"
    if advice.STARTED_BY not in os.environ:
        # Only the rule's script has this flag.
        fix = (
            "give the job more memory, or add --loading workers to read the images from the disk "
            "during training"
        )
    return explaining_out_of_memory(device, when, fix)
