"""The moving average of a network's weights."""

import torch
from torch import Tensor, nn
from torch.optim.swa_utils import AveragedModel

# ASSUME: the decay is n / (9 + n) until `ema_decay` is reached, to forget the initial weights
# (Polyak averaging with warm-up, as in TensorFlow's ExponentialMovingAverage).
_WARMUP = 9


class WeightAverage(AveragedModel):
    """A copy of a network, in `module`, whose weights follow it with an exponential decay."""

    def __init__(self, network: nn.Module, decay: float, device: torch.device) -> None:
        super().__init__(network, device)
        self._decay = decay
        # The initial weights are the first that were averaged.
        self.n_averaged.fill_(1)

    @torch.no_grad()
    def update_parameters(self, model: nn.Module) -> None:
        """Move the average towards a network's weights, faster at first, and copy its buffers.

        torch's own method would read `n_averaged` from the GPU, and so wait for the whole step.
        """
        averages: list[Tensor] = list(self.module.parameters())
        weights: list[Tensor] = list(model.parameters())
        if self._decay:
            decay = (self.n_averaged / (_WARMUP + self.n_averaged)).clamp(max=self._decay)
            moves = torch._foreach_sub(weights, averages)
            torch._foreach_mul_(moves, 1 - decay)
            torch._foreach_add_(averages, moves)
        else:
            torch._foreach_copy_(averages, weights)
        for copy, buffer in zip(self.module.buffers(), model.buffers(), strict=True):
            copy.copy_(buffer)
        self.n_averaged += 1
