"""The scale of the inputs that networks pretrained on photographs expect."""

import torch
from torch import Tensor, nn

# Of red, green and blue between 0 and 1, as in torchvision and timm.
_IMAGENET_MEAN = (0.485, 0.456, 0.406)
_IMAGENET_STD = (0.229, 0.224, 0.225)


class ImageNetInputs(nn.Module):
    """Standardises images between -1 and 1. Three channels are RGB; any others count as grey."""

    def __init__(self, num_inputs: int, dimensions: int) -> None:
        super().__init__()
        mean = torch.tensor(_IMAGENET_MEAN)
        std = torch.tensor(_IMAGENET_STD)
        if num_inputs != len(_IMAGENET_MEAN):
            mean = mean.mean()
            std = std.mean()
        # With the batch axis, since the memory format for volumes fits no tensor of four axes.
        per_channel = [1, -1] + [1] * dimensions
        self.mean = nn.Buffer(mean.reshape(per_channel), persistent=False)
        self.std = nn.Buffer(std.reshape(per_channel), persistent=False)

    def forward(self, image: Tensor) -> Tensor:
        """Return images (batch, channel, ...) with ImageNet's mean 0 and standard deviation 1."""
        return ((image + 1) / 2 - self.mean) / self.std
