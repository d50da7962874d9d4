"""Call a user's loss with the predictions and targets that it expects."""

import torch
from torch import Tensor, nn
from torch.nn import functional

from quorum.learning.tasks.segmentation.losses._reduction import mean_over_voxels
from quorum.learning.tasks.segmentation.losses.custom import CustomLoss
from quorum.learning.tasks.segmentation.softmax import SoftmaxOutput

# Half of the readers are a majority, whatever the rounding of their shares.
_MAJORITY = 0.5 - 1e-6


class LossAdapter(nn.Module):
    """A term of the loss that holds an instance of a user's class, and so its parameters."""

    def __init__(self, config: CustomLoss) -> None:
        super().__init__()
        self.config = config
        self.weight = config.weight
        # It draws none of the run's random numbers, and starts alike in all processes.
        with torch.random.fork_rng(devices=[]):
            torch.default_generator.manual_seed(0)
            self.loss = config.build_module()

    def forward(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        """Return the loss of independent structures; all tensors are (batch, head, z, y, x)."""
        maps = [logits, target, counted]
        if self.config.has_background:
            # Each head becomes a sample with two classes.
            maps = [values.flatten(0, 1)[:, None] for values in maps]
        return self._compute(*maps)

    def categorical(self, output: SoftmaxOutput) -> Tensor:
        """Return the loss of structures that share a softmax, a scalar."""
        if self.config.has_background:
            return self._compute(*output.versus_background())
        return self._compute(*output.one_versus_rest())

    def _compute(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        # For 2D images, the class gets no z axis.
        logits, target, counted = (maps.squeeze(2) for maps in (logits, target, counted))
        prediction = self._prediction(logits).contiguous()
        loss: Tensor = self.loss(prediction, self._target(target).contiguous())
        if loss.shape == counted[:, 0].shape:
            loss = loss[:, None]
        if loss.shape[2:] != counted.shape[2:]:
            return loss.mean()
        if loss.shape != counted.shape:
            counted = counted.amax(1, keepdim=True).expand_as(loss)
        return mean_over_voxels(loss, counted)

    def _prediction(self, logits: Tensor) -> Tensor:
        has_background = self.config.has_background
        if has_background:
            logits = torch.cat([torch.zeros_like(logits[:, :1]), logits], 1)
        if self.config.inputs == "probabilities":
            return logits.softmax(1) if has_background else logits.sigmoid()
        if self.config.inputs == "log_probabilities":
            return logits.log_softmax(1) if has_background else functional.logsigmoid(logits)
        return logits

    def _target(self, masks: Tensor) -> Tensor:
        if not self.config.has_background:
            return masks
        if self.config.target == "one_hot":
            background = (1 - masks.sum(1, keepdim=True)).clamp(min=0)
            return torch.cat([background, masks], 1)
        shares, structures = masks.max(1, keepdim=self.config.target == "label_map")
        return torch.where(shares >= _MAJORITY, structures + 1, 0)
