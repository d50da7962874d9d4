"""A small map of where nodules are centred, computed for a whole scan in one pass.

The first stage is compact_unet.

A second stage looks at the map's highest peaks again, each in a cube of its own at full resolution,
and in wider ones at a half and a quarter of it, which show all of a mass. It sees the image and
the map. Its output is another map: logits at these peaks, and -inf elsewhere.
"""

import torch
from torch import nn

from quorum.networks import compact_unet
from quorum.networks.blocks.convolution import highest_near, stages

SOURCE = (
    "Zhou 2019, Objects as Points (arXiv 1904.07850); "
    "Setio 2016 (doi 10.1109/TMI.2016.2536809) for a second stage"
)
DIMENSIONS = (3,)
# second_channels: of the second stage, each of which sees a voxel further; [] for none
KEYS = {"channels": [16, 32, 48], "second_channels": [16, 24, 32, 48, 64]}
HALVED_PER = "channels"
IS_DETECTOR = True
SCALES = (1, 2, 4)
# ASSUME: about 250 peaks in a scan's lungs, and more in crops, which hold more nodules (choice).
VOXELS_PER_PEAK, IN_TRAINING = 16000, 3
PEAK_VOX = 5  # as in quorum.tasks.detection.marks
# Before training, one voxel in 100 is a centre (Lin 2017, arXiv 1708.02002).
FIRST_LOGIT = -4.6


class Network(compact_unet.Network):
    """The map, and a second stage if it has channels."""

    def __init__(self, network: dict, num_inputs: int, num_outputs: int):
        super().__init__(network, num_inputs, num_outputs)
        nn.init.constant_(self.head.bias, FIRST_LOGIT)
        self.second, widths = None, [len(SCALES) * (num_inputs + 1), *network["second_channels"]]
        self.reach = len(widths) - 1
        if self.reach:
            last = nn.Flatten(), nn.Linear(widths[-1], 1)
            self.second = nn.Sequential(*stages(unpadded, widths), *last)

    def forward(self, image):
        heat = super().forward(image)
        return heat if self.second is None else torch.cat([heat, self.sort(image, heat)], 1)

    def sort(self, image, heat):
        """Return the second stage's map."""
        heat = heat.detach().float()
        peaks = heat.where(heat == highest_near(heat, PEAK_VOX), -torch.inf).flatten(1)
        count = peaks.shape[1] * (IN_TRAINING if self.training else 1) // VOXELS_PER_PEAK
        chosen = peaks.topk(count + 2).indices
        image = torch.cat([image, 2 * heat.sigmoid()], 1)
        cubes = torch.cat([cubes_at(*pair, self.reach) for pair in zip(image, chosen, strict=True)])
        if self.training:  # as augmentation, half of the cubes swap y and x
            cubes[::2] = cubes[::2].transpose(-1, -2).clone()
        logits = self.second(cubes).reshape(chosen.shape).float()
        return torch.full_like(peaks, -torch.inf).scatter(1, chosen, logits).reshape(heat.shape)


def unpadded(num_in: int, num_out: int):
    return nn.Sequential(nn.Conv3d(num_in, num_out, 3), nn.BatchNorm3d(num_out), nn.ReLU(True))


def cubes_at(image, places, reach: int):
    """Return the cubes around some voxels, given by their flat index, at all SCALES."""
    # As ONNX, torch.unravel_index and % only work for images of one size.
    wide = image.shape[-1]
    rows, slices = places // wide, places // (image.shape[-2] * wide)
    points = torch.stack([slices, rows - slices * image.shape[-2], places - rows * wide])
    steps, cubes = torch.arange(-reach, reach + 1, device=image.device), []
    for scale in SCALES:
        image = nn.functional.avg_pool3d(image[None], 2)[0] if scale > 1 else image
        axes = zip(points[..., None] // scale + steps, image.shape[1:], strict=True)
        z, y, x = (along.clamp(0, side - 1) for along, side in axes)
        cubes.append(image[:, z[:, :, None, None], y[:, None, :, None], x[:, None, None]])
    return torch.cat(cubes).transpose(0, 1)
