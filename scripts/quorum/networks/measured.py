"""A classifier of what is measured in an outline: size, shape, and the densities in and around it.

A few hundred nodules are too few for convolutions to learn these. The outline is the last channel.
"""

import torch
from torch import nn

SOURCE = "Hancock and Magnan 2016 (doi 10.1117/1.JMI.3.4.044504), suspicion from measured features"
DIMENSIONS = (3,)
KEYS = {"width": 64, "dropout": 0.1}
IS_CLASSIFIER = True
NUM_LEVELS, NUM_SHAPES, NUM_ZONES = 12, 8, 3


class Network(nn.Module):
    """A linear layer of the measures, and a hidden layer beside it."""

    def __init__(self, network: dict, num_inputs: int, num_outputs: int):
        super().__init__()
        count, width = NUM_SHAPES + NUM_ZONES * NUM_LEVELS, network["width"]
        self.register_buffer("levels", torch.linspace(-0.8, 0.8, NUM_LEVELS)[:, None])
        self.scale = nn.BatchNorm1d(count, eps=1e-3, momentum=0.03, affine=False)
        self.hidden = nn.Sequential(nn.Linear(count, width), nn.SiLU())
        self.drop, self.head = nn.Dropout(network["dropout"]), nn.Linear(count + width, num_outputs)

    def forward(self, image):
        values = self.scale(self.measure(image[:, 0], (image[:, -1].clamp(-1, 1) + 1) / 2))
        return self.head(torch.cat([values, self.drop(self.hidden(values))], 1))

    def measure(self, image, inside):
        """Return the measures (batch, n) of images and masks (batch, z, y, x), slice by slice."""
        near = blurred(inside)
        core, rim = inside * near**4, (1 - inside) * blurred(near)
        zones = torch.stack([inside, core, rim], 1).flatten(2)
        above = (image.flatten(1)[:, None] - self.levels).mul_(NUM_LEVELS).add_(0.5).clamp_(0, 1)
        shares = (zones / (zones.sum(2, keepdim=True) + 1e-3)) @ above.transpose(1, 2)
        bays = (1 - inside) * (near - 0.4).relu()
        parts = core, rim, bays, inside.amax(1), inside * (image + 1), inside * (0.6 - near).relu()
        volume, *sums = (one.flatten(1).sum(1) + 1 for one in (inside, *parts))
        sizes = [volume, inside.sum((2, 3)).amax(1) + 1, *(one / volume for one in sums)]
        return torch.cat([torch.stack(sizes, 1).log(), (shares.flatten(1) + 1e-3).sqrt()], 1)


def blurred(masks):
    """Return the mean of 3 x 3 pixels around each, in every slice."""
    wide = nn.functional.pad(masks, [1, 1, 1, 1])
    rows = wide[..., :-2] + wide[..., 1:-1] + wide[..., 2:]
    return (rows[:, :, :-2] + rows[:, :, 1:-1] + rows[:, :, 2:]) / 9
