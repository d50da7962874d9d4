"""The interface between the training loop and what it learns, with defaults for most tasks."""

import copy
import importlib
from collections.abc import Callable, Iterable, Mapping
from typing import (
    TYPE_CHECKING,
    Any,
    ClassVar,
    Literal,
    NamedTuple,
    Protocol,
    Self,
    TypeAlias,
)

import numpy as np
import torch
from pydantic import ConfigDict
from torch import Tensor, nn
from torch.optim import Optimizer

from quorum.config.losses import LossTerm
from quorum.config.training import TrainingConfig
from quorum.core.settings import Settings
from quorum.data.samples.shards import SampleSet
from quorum.learning.networks import count_inputs
from quorum.learning.networks.blocks.added_inputs import (
    NUM_ENCODER_FEATURES,
    add_clinical_branch,
    add_encoder_features,
)
from quorum.learning.training.added_inputs import clinical_widths
from quorum.learning.training.batches import (
    BatchKey,
    BatchSpec,
    Sampler,
    Stream,
    random_spec,
    sample_by_epoch,
)
from quorum.learning.training.crops import read_crops
from quorum.learning.training.optimizers import build_optimizer, parameter_groups
from quorum.learning.training.precision import Predict, Speed, choose_speed
from quorum.learning.training.records import CalibrationSummary
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import DEFAULT_ARRAYS, Store, Stores

if TYPE_CHECKING:
    import pandas as pd


Metrics: TypeAlias = dict[str, float]
"""Numbers for the history, by name."""
StepLosses: TypeAlias = Mapping[str, Tensor | float]
"""A step's losses by name. Scalar tensors stay on the GPU, and are read every few steps."""


class Monitor(NamedTuple):
    """The result of `Task.validate` that selects the best weights."""

    metric: str
    mode: Literal["min", "max"]


class Calibration(Settings):
    """What a task fits after training, such as a threshold. It is saved with the weights.

    A task subclasses this. Fields hold plain values, tensors, or other `Calibration`s.
    """

    model_config = ConfigDict(arbitrary_types_allowed=True, allow_inf_nan=True)

    def summary(self) -> CalibrationSummary:
        """Return what the run's record says of it."""
        return CalibrationSummary()


class TrainingContext(Protocol):
    """What a task may use of the training loop during a step.

    Attributes:
        network: The network that is being trained.
        predict: Runs `network` in the run's precision and memory layout.
        speed: That precision and layout, for a task that calls parts of the network itself.
        device: Where the network and the batches are.
        losses: The terms of `settings.losses`, on that device.
        optimizers: Those of `Task.build_optimizers`.
        stores: The samples.
        progress: The share of the steps that is done, as a scalar on the device.
    """

    network: nn.Module
    predict: Predict
    speed: Speed
    device: torch.device
    losses: dict[str, LossTerm]
    optimizers: list[Optimizer]
    stores: Stores
    progress: Tensor

    @property
    def step(self) -> int:
        """The number of completed steps."""

    def rng(self, stream: Stream = Stream.TASK) -> np.random.Generator:
        """Return a generator that depends only on the seed, the step and the process.

        A resumed run therefore draws the same numbers. Call it once per step: each call starts the
        sequence again.
        """

    def backward[BatchT](
        self, loss: Callable[[TrainingContext, BatchT], Tensor], batches: Iterable[BatchT]
    ) -> Tensor:
        """Compute the gradients of a loss for `update`, and return its mean over the batches.

        The gradients are averaged over the batches, and over all processes. The mean is a scalar on
        the device. If a loss isn't finite or has exploded, the training stops before it saves
        anything.

        Args:
            loss: Runs the network, and returns a batch's loss, as `Task.loss` does.
            batches: All batches of the step.
        """

    def log_term(self, name: str, value: Tensor) -> None:
        """Record a term of a batch's loss. The history has the step's mean as `loss_<name>`."""

    def update(self, optimizer: Optimizer) -> None:
        """Step an optimizer with its gradients, and then clear all gradients.

        The gradients are clipped to `max_gradient_norm` first. If they aren't finite, the training
        stops before it saves anything.
        """


class Task[BatchT, CalibrationT: Calibration]:
    """What a network learns: its batches, its loss, and how it is validated and scored.

    A subclass names the types of its batch and of its calibration, and overrides at least
    `make_batch`, `loss` and `validate`. The methods below are in the order of a run. A task with
    another kind of update, such as an adversarial one, overrides `training_step`.

    Attributes:
        run: The run that the task belongs to.
        arrays: The shards' arrays that its stores hold.
        columns: The shards' columns that they hold besides `store.COMMON_COLUMNS`.
        monitor: The metric that selects the best weights.
        sampler: Chooses the samples of each batch. A strategy may replace it.
        is_capturable: Whether its step does the same operations each time, and all of them on the
            device; see `step_graph`. A subclass doesn't inherit it.
    """

    arrays: tuple[str, ...] = DEFAULT_ARRAYS
    columns: tuple[str, ...] = ()
    monitor: Monitor = Monitor("loss", "min")
    is_capturable: ClassVar[bool] = False

    def __init__(self, run: RunSpec) -> None:
        self.run = run
        self.sampler: Sampler = sample_by_epoch

    @property
    def settings(self) -> TrainingConfig:
        """The settings of the run's experiment."""
        return self.run.settings

    def with_settings(self, **changes: object) -> Self:
        """Return a shallow copy of the task with some settings replaced."""
        task = copy.copy(self)
        task.run = self.run.with_settings(**changes)
        return task

    def select(self, samples: SampleSet, indices: list[int], part_name: str) -> list[int]:
        """Return the indices of the samples that the task can use; by default, all of them.

        This runs before the samples are loaded, so a subclass also prepares its labels here. It may
        add columns to `samples`, list them in `self.columns`, and set the `classes` of `self.run`.

        Args:
            samples: All samples of the study.
            indices: Those of one part of the split.
            part_name: The name of that part, for error messages.
        """
        return indices

    def num_image_channels(self) -> int:
        """Return the number of input channels for the image and, if it is used, its position."""
        return count_inputs(self.settings.inputs, self.run.num_channels)

    def num_inputs(self) -> int:
        """Return the number of the network's input channels, without clinical data."""
        return self.num_image_channels()

    def num_outputs(self) -> int:
        """Return the number of the network's output channels."""
        return 1

    def build_network(self, seed: int, device: str = "cpu") -> nn.Module:
        """Return the run's network on the CPU, initialised from a seed.

        Args:
            seed: Seed of the initial weights.
            device: The type of device whose fastest memory layout it gets, such as `cuda`.
        """
        torch.manual_seed(seed)
        network = self._build_with_encoder()
        if self.run.clinical:
            widths = list(clinical_widths(self.run.clinical).values())
            network = add_clinical_branch(
                network,
                widths,
                self.num_outputs(),
                first_channel=self.num_image_channels(),
                is_linear=self.settings.is_linear_probe,
            )

        speed = choose_speed(self.settings.speed, device, network)
        speed.lay_out(network, self.settings.network.dimensions)
        return network

    def build_optimizers(self, network: nn.Module) -> list[Optimizer]:
        """Return the optimizers. A group's optional `rate_factor` multiplies its learning rate."""
        return [build_optimizer(self.settings.optimizer, parameter_groups(network))]

    def before_training(self, store: Store) -> None:
        """Look at all training samples once, such as to give every batch the same shapes."""

    def sample_batch(self, store: Store, key: BatchKey) -> BatchSpec:
        """Return which samples a batch has, and how each is cropped and augmented.

        The result must depend only on the arguments, or a resumed run would differ.
        """
        samples = self.sampler(store, self.settings.batch_size, key)
        return random_spec(store, samples, self.settings, key, self.run.spacing_zyx_mm)

    def read_batch(self, store: Store, spec: BatchSpec) -> tuple[Store, BatchSpec]:
        """Return a store with all that `make_batch` needs, and the spec that refers to it.

        If the samples are streamed, worker processes do this ahead of the step.
        """
        return read_crops(store, spec, self.settings.train_crop_vox)

    def make_batch(self, store: Store, spec: BatchSpec) -> BatchT:
        """Return the batch that a spec describes, on the store's device."""
        raise NotImplementedError

    def shown_maps(self, batch: BatchT) -> list[Tensor]:
        """Return what TensorBoard shows of a batch, each (batch, channel, z, y, x)."""
        inputs = getattr(batch, "inputs", batch)
        return [inputs] if isinstance(inputs, Tensor) and inputs.ndim == 5 else []

    def loss(self, trainer: TrainingContext, batch: BatchT) -> Tensor:
        """Return the loss of a batch, a scalar. `trainer.predict` runs the network."""
        raise NotImplementedError

    def training_step(self, trainer: TrainingContext, batches: Iterable[BatchT]) -> StepLosses:
        """Update the weights once, with the gradients of all batches.

        Args:
            trainer: Its `backward` adds a loss's gradients, and its `update` steps an optimizer.
                On several GPUs, only the gradients from `backward` are averaged.
            batches: The step's `accumulate_batches` batches; each is made when it is needed.

        Returns:
            `loss`, and optionally its parts as `loss_<name>`.
        """
        loss = trainer.backward(self.loss, batches)
        trainer.update(trainer.optimizers[0])
        return {"loss": loss}

    def after_step(self, number: int) -> None:
        """Do what only some steps need, such as logging. Steps are numbered from 0."""

    def validate(self, predict: Predict, store: Store) -> Metrics:
        """Return metrics on the validation samples. They include the one that `monitor` names."""
        raise NotImplementedError

    def on_best_validation(self, weights: Mapping[str, Tensor]) -> None:
        """Learn that the last call of `validate` was the best so far, and of which weights."""

    def finish(self, network: nn.Module, predict: Predict, stores: Stores) -> CalibrationT:
        """Return the calibration of the trained network, which holds the best weights.

        A task that changes the weights after training overrides this, and changes them first.
        """
        return self.calibrate(predict, stores)

    def calibration_type(self) -> type[Calibration]:
        """Return the class of what `calibrate` returns. A model's file is validated against it."""
        return Calibration

    def calibrate(self, predict: Predict, stores: Stores) -> CalibrationT:
        """Return what the model needs besides its weights; by default, nothing."""
        return self.calibration_type()()  # type: ignore[return-value]

    def score(self, predict: Predict, store: Store, calibration: CalibrationT) -> pd.DataFrame:
        """Return the task's rows, with `sample_id`, for the samples of a held-out fold."""
        raise NotImplementedError

    def outputs_to_explain(self, scores: pd.DataFrame) -> dict[str, int]:
        """Return, by sample id, the index of the output to explain, for the positive samples.

        Args:
            scores: Rows of `score`.
        """
        raise NotImplementedError

    def summarize(
        self, scores: pd.DataFrame, *, resamples: int, seed: int
    ) -> dict[str, pd.DataFrame]:
        """Return the task's result tables by the names of their schemas.

        Args:
            scores: The rows of `score` of all runs, with experiment, fold, seed, data_kind and
                patient_id.
            resamples: Number of bootstrap resamples of the patients.
            seed: Seed of the bootstrap.
        """
        return {f"{self.settings.task.name}_scores": scores}

    def _build_with_encoder(self) -> nn.Module:
        """Return a new network, with a pretrained encoder's layers in front if the run has one."""
        num_inputs = self.num_inputs()
        if self.run.encoder is None:
            return self.settings.network.build(num_inputs, self.num_outputs())
        network = self.settings.network.build(num_inputs + NUM_ENCODER_FEATURES, self.num_outputs())
        return add_encoder_features(network, self.run.encoder, self.run.num_channels)


AnyTask: TypeAlias = Task[Any, Any]
"""A task with any kind of batch and calibration: what the training loop works with."""


def declares_capturable(plugin: object) -> bool:
    """Return whether a task, network or loss sets `is_capturable` in its very own class."""
    return bool(vars(type(plugin)).get("is_capturable"))


def create_task(run: RunSpec) -> AnyTask:
    """Return the task that trains and scores a run's network.

    Raises:
        InputError: If the task doesn't support the run's other settings.
    """
    config = run.settings.task
    task: AnyTask = importlib.import_module(config.code_module()).create(run, config)
    return task
