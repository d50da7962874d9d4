"""Train with differential privacy: what a model gives away of any single patient is bounded.

A batch has one sample per patient. Each gradient is shortened, and noise is added to their sum. The
noise and who is in a batch are secret, so two runs differ.
Source: Abadi 2016, Deep learning with differential privacy (arXiv 1607.00133).
"""

import secrets

import torch
from opacus.accountants.utils import get_noise_multiplier
from opacus.optimizers import DPOptimizer

from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.training.loop import Run

MIN_BATCH = 16


class PrivateRun(Run):
    """A run that gives away of each training patient at most what the plan's epsilon allows.

    The probability that it is more is the plan's delta. Only model.pt is covered: history.csv has
    the losses on training samples, so keep it.
    """

    def __init__(self, task, seed, **options):
        weights = task.settings["start_from"]["weights"]
        if weights and not weights.startswith(("http://", "https://", "package:")):
            raise InputError(f"{weights} may have seen the same patients, without privacy",
                             "published weights", "change start_from.weights")  # fmt: skip
        super().__init__(task, seed, **options)
        settings, private = self.settings, self.settings["privacy"]
        norms = (torch.nn.modules.batchnorm._BatchNorm,)
        is_mixed = any(isinstance(layer, norms) for layer in self.network.modules())
        if is_mixed or self.fabric.world_size > 1 or settings["accumulate_batches"] > 1:
            raise InputError(
                "private training with batch normalisation, accumulated batches or several GPUs",
                "a network without batch normalisation, accumulate_batches: 1, and one process",
                "change the experiment (unet3d: network.norm: instance) or the job",
            )
        # Other tasks keep some training samples, and a threshold would be chosen on them.
        if settings["task"]["name"] != "segmentation" or not settings["has_validation_fold"]:
            raise InputError("private training would put more than the weights into the model",
                             "the task segmentation, with has_validation_fold: true",
                             "change the experiment")  # fmt: skip
        if settings["clinical"]:
            raise InputError("private training would put the mean clinical data into the model",
                             "clinical: []", "change the experiment")  # fmt: skip
        # Who knows the seed could compute the noise and the batches.
        self.seed = secrets.randbits(60)
        share = min(1.0, settings["batch_size"] / len(self.stores[0].columns["patient"].unique()))
        if share < 1 and settings["batch_size"] < MIN_BATCH:
            raise InputError(f"private training with a batch size of {settings['batch_size']}",
                             f"at least {MIN_BATCH}, so that no batch is empty",
                             "increase batch_size")  # fmt: skip
        noise = get_noise_multiplier(
            target_epsilon=private["epsilon"], target_delta=private["delta"], sample_rate=share,
            steps=settings["max_steps"], accountant="rdp",
        )  # fmt: skip
        LOG.info("epsilon %g: noise of %.2f times a gradient", private["epsilon"], noise)
        generator = torch.Generator(self.device).manual_seed(secrets.randbits(60))
        options = {"max_grad_norm": private["max_norm"], "generator": generator}
        options |= {"expected_batch_size": settings["batch_size"], "noise_multiplier": noise}
        self.optimizers = [DPOptimizer(optimizer, **options) for optimizer in self.optimizers]
        self.gradients = []

    def cut(self, step: int, parts: list):
        """Yield each sample as a batch of its own: losses can mix the samples of a batch."""
        for batch in super().cut(step, parts):
            for row in range(len(batch[0])):
                yield tuple(one[row : row + 1] for one in batch)

    def backward(self, loss) -> float:
        """Keep the gradient of one sample's loss; return the loss."""
        value, weights = super().backward(loss), list(self.network.parameters())
        self.gradients.append([weight.grad for weight in weights])
        for weight in weights:
            weight.grad = None
        return value

    def update(self, optimizer):
        """Update the weights with the sum of the shortened gradients and noise."""
        for weight, grads in zip(
            self.network.parameters(), zip(*self.gradients, strict=True), strict=True
        ):
            found = [torch.zeros_like(weight) if one is None else one for one in grads]
            weight.grad_sample = torch.stack(found)
        optimizer.step()
        optimizer.zero_grad()
        self.gradients = []
