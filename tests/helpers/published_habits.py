"""Minimal networks, losses and transforms with the habits of published code."""

import random

import numpy as np
import torch
from monai.transforms import MapTransform
from torch import nn


class Net(nn.Module):
    def __init__(self, in_channels, out_channels, habit="plain", size=None, scale=1):
        super().__init__()
        self.first = nn.Conv3d(in_channels, out_channels, 1)
        self.second = nn.Conv3d(out_channels, out_channels, 1)
        self.habit = habit
        self.size = size
        self.scale = scale

    def forward(self, image):
        assert self.size in (None, list(image.shape[2:]))
        early = self.first(image)
        logits = self.second(early) * self.scale
        return {
            "plain": logits,
            "sigmoid": logits.sigmoid(),
            "softmax": logits.softmax(1),
            "log_softmax": logits.log_softmax(1),
            "sigmoid_in_eval": logits if self.training else logits.sigmoid(),
            "stack": torch.stack([logits, early], 1) if self.training else logits,
            "list": [early, logits],
            "sigmoids": [early.sigmoid(), logits.sigmoid()],
            "mixed": (logits, early.sigmoid()),
            "coarse_first": [early[..., ::2], logits],
            "dict": {"aux": [early], "out": logits, "features": image},
        }[self.habit]


class SmallLogits(nn.Conv3d):
    def __init__(self, in_channels, out_channels):
        super().__init__(in_channels, out_channels, 1)
        nn.init.zeros_(self.weight)
        nn.init.constant_(self.bias, 0.1)


class Flattening(nn.Conv3d):
    def forward(self, image):
        logits = super().forward(image)
        return logits.view(-1).view_as(logits)


class SquaredDice(nn.Module):
    def forward(self, probabilities, label_map):
        one_hot = torch.zeros_like(probabilities).scatter(1, label_map, 1)
        axes = (0, 2, 3, 4)
        return -2 * (probabilities * one_hot).sum(axes) / (probabilities**2 + one_hot).sum(axes)


class LearnedWeight(nn.BCEWithLogitsLoss):
    def __init__(self):
        super().__init__()
        self.log_variance = nn.Parameter(torch.zeros(1))

    def forward(self, logits, target):
        return super().forward(logits, target) / self.log_variance.exp() + self.log_variance


class GlobalNoise(MapTransform):
    def __call__(self, item):
        noise = random.random() + np.random.rand() + torch.rand(())
        return item | {"image": item["image"] + noise / 10}
