"""Train with differential privacy: what a model leaks about any single patient is bounded.

A batch has one sample per patient. Each gradient is clipped, and noise is added to their sum. The
noise and who is in a batch are secret, so two runs differ.

Source: Abadi 2016, Deep learning with differential privacy (arXiv 1607.00133).
"""

import secrets
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

import numpy as np
import torch
from opacus.accountants.utils import get_noise_multiplier
from opacus.optimizers import DPOptimizer
from torch import Tensor
from torch.nn.modules.batchnorm import _BatchNorm
from torch.optim import Optimizer

from quorum.core.arrays import IntArray
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.data.samples.shards import SampleSet
from quorum.learning.tasks.segmentation.batch import AnySegmentationBatch
from quorum.learning.training.batches import BatchKey
from quorum.learning.training.loop import Trainer
from quorum.learning.training.precision import Speed
from quorum.learning.training.processes import ProcessGroup
from quorum.learning.training.state import Checkpoint
from quorum.learning.training.step_sequence import TrainingStep
from quorum.learning.training.store import Store, Stores
from quorum.learning.training.task import AnyTask, TrainingContext
from quorum_federated import secure_random
from quorum_federated.settings import PrivacySettings
from quorum_federated.sites import SiteTrainer

# With 16 patients on average, one batch in 9 million is empty.
MIN_BATCH_SIZE = 16

_SECRET_BITS = 60


def sample_by_patient(task: AnyTask, samples: SampleSet) -> None:
    """Make a task use `poisson_sampler`, and add the column `patient` that this needs."""
    patient_ids = np.asarray(samples.patient_id, str)
    _, patient_numbers = np.unique(patient_ids, return_inverse=True)
    samples.columns["patient"] = patient_numbers
    task.columns = (*task.columns, "patient")
    task.sampler = poisson_sampler


def poisson_sampler(store: Store, batch_size: int, key: BatchKey) -> IntArray:
    """Return the store's rows for one batch, by Poisson sampling of patients.

    Each patient is included independently, with one random sample of theirs. On average, a batch
    has `batch_size` samples. Privacy accounting requires this kind of batch, and that nobody
    can predict it, so `key` is ignored.
    """
    patients = store.columns["patient"].numpy()
    order = np.argsort(secure_random.uniform(len(patients)))
    _, first_of_each_patient = np.unique(patients[order], return_index=True)
    one_per_patient = order[first_of_each_patient]
    probability = batch_size / len(one_per_patient)
    # ASSUME: an empty batch is drawn again, which MIN_BATCH_SIZE makes too rare to matter.
    while True:
        rows: IntArray = one_per_patient[secure_random.uniform(len(one_per_patient)) < probability]
        if len(rows):
            return rows


class SecureDPOptimizer(DPOptimizer):  # type: ignore[misc]
    """Opacus' optimizer, with noise from the operating system's secure generator."""

    def add_noise(self) -> None:
        """Set each weight's gradient to the sum of its clipped gradients, plus Gaussian noise."""
        std = self.noise_multiplier * self.max_grad_norm
        for weight in self.params:
            noise = torch.from_numpy(std * secure_random.standard_normal(weight.numel()))
            noise = noise.to(weight.dtype).to(weight.device).view_as(weight)
            noisy_sum = weight.summed_grad.view_as(weight) + noise
            # A gradient must have its weight's memory layout.
            weight.grad = torch.empty_like(weight).copy_(noisy_sum)


class PrivateTrainer(Trainer):
    """A trainer whose weights give away of each patient at most what `epsilon` allows.

    The probability that it is more is `delta`. Only model.pt is covered: history.csv has the losses
    on training samples, so keep it. The task must have gone through `sample_by_patient`.
    """

    def __init__(
        self,
        task: AnyTask,
        stores: Stores,
        group: ProcessGroup,
        *,
        checkpoint_folder: Path | None = None,
        checkpoint: Checkpoint | None = None,
        speed: Speed | None = None,
    ) -> None:
        """Build a `Trainer`, and make its optimizers clip each gradient and add noise."""
        privacy = task.settings.strategy
        if not isinstance(privacy, PrivacySettings) or privacy.epsilon is None:
            raise ValueError("the task's strategy has no privacy budget")
        super().__init__(
            task,
            stores,
            group,
            checkpoint_folder=checkpoint_folder,
            checkpoint=checkpoint,
            speed=speed,
        )
        self._check_samples_stay_apart()
        num_patients = len(stores.train.columns["patient"].unique())
        if privacy.delta >= 1 / num_patients:
            raise InputError(
                f"a delta of {privacy.delta:g} is too large for differential privacy, as it would "
                "allow a patient's data to be published whole",
                f"a delta well below 1 / {num_patients}, since there are {num_patients} training "
                "patients",
                "lower strategy.delta in the experiment's YAML file",
            )

        noise_multiplier = get_noise_multiplier(
            target_epsilon=privacy.epsilon,
            target_delta=privacy.delta,
            sample_rate=self._sample_rate(num_patients),
            steps=self.settings.max_steps,
            accountant="rdp",
        )
        LOG.info("epsilon %g: noise of %.2f times a gradient", privacy.epsilon, noise_multiplier)

        # Whoever knew the seed could compute the augmentations.
        self.seed = secrets.randbits(_SECRET_BITS)
        self.optimizers = [
            SecureDPOptimizer(
                optimizer,
                noise_multiplier=noise_multiplier,
                max_grad_norm=privacy.max_norm,
                expected_batch_size=self.settings.batch_size,
            )
            for optimizer in self.optimizers
        ]
        self._sample_gradients: list[list[Tensor]] = []

    def batches(self, step: TrainingStep) -> Iterator[AnySegmentationBatch]:
        """Yield each sample as a batch of its own: losses can mix the samples of a batch."""
        for batch in super().batches(step):
            assert isinstance(batch, AnySegmentationBatch)
            yield from batch.by_sample()

    def backward[BatchT](
        self, loss: Callable[[TrainingContext, BatchT], Tensor], batches: Iterable[BatchT]
    ) -> Tensor:
        """Store each sample's gradients for `update`, and return the mean of their losses."""
        values = []
        for sample in batches:
            values.append(super().backward(loss, [sample]))
            gradients = []
            for weight in self.network.parameters():
                gradients.append(torch.zeros_like(weight) if weight.grad is None else weight.grad)
                # Or the next sample's gradient would be added to it.
                weight.grad = None
            self._sample_gradients.append(gradients)
        return torch.stack(values).mean()

    def update(self, optimizer: Optimizer) -> None:
        """Update the weights from the per-sample gradients that `backward` has stored.

        The optimizer, Opacus' `DPOptimizer`, clips each of them and adds noise to their sum.
        """
        for index, weight in enumerate(self.network.parameters()):
            per_sample = [gradients[index] for gradients in self._sample_gradients]
            # Opacus reads this attribute.
            weight.grad_sample = torch.stack(per_sample)  # type: ignore[attr-defined]
        optimizer.step()
        optimizer.zero_grad()
        self._sample_gradients = []

    def _check_samples_stay_apart(self) -> None:
        """Raise an `InputError` for what would mix samples' gradients before they are clipped."""
        has_batch_norm = any(isinstance(layer, _BatchNorm) for layer in self.network.modules())
        if has_batch_norm or self.group.world_size > 1 or self.settings.accumulate_batches > 1:
            raise InputError(
                "training with differential privacy doesn't support batch normalisation, "
                "accumulated batches or several GPUs",
                "a network without batch normalisation, accumulate_batches: 1, and one process",
                "set accumulate_batches: 1 and choose another normalisation (for strided_unet, "
                "network.norm: instance) in the experiment's YAML file, and train on one GPU",
            )

    def _sample_rate(self, num_patients: int) -> float:
        """Return the probability that a patient is in a batch."""
        batch_size = self.settings.batch_size
        if batch_size < min(num_patients, MIN_BATCH_SIZE):
            raise InputError(
                "training with differential privacy draws batches of random size, so a batch "
                f"size of {batch_size} could draw empty batches",
                f"a batch size of at least {MIN_BATCH_SIZE}",
                "increase batch_size in the experiment's YAML file",
            )
        return min(1.0, batch_size / num_patients)


class PrivateSiteTrainer(SiteTrainer, PrivateTrainer):
    """A site whose weights are private in every round. Its noise suits its own size and steps."""
