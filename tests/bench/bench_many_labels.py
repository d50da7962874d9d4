"""Measure how a training step's CPU time grows with the number of structures.

    python tests/bench/bench_many_labels.py

It times the compact U-Net's forward and backward pass with its loss, on noise, on one thread.
Cropping, augmentation and the optimiser aren't included. The peer is MONAI's DiceCELoss, which
makes one-hot masks, after the same network.
"""

import sys
import time
from collections.abc import Callable
from pathlib import Path

import pandas as pd
import torch
from monai.losses import DiceCELoss

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts"))

from quorum.config.losses import parse_losses  # noqa: E402
from quorum.learning.networks.compact_unet.model import CompactUNet  # noqa: E402
from quorum.learning.tasks.segmentation.loss import categorical_loss  # noqa: E402
from quorum.learning.tasks.segmentation.softmax import ClassLabels  # noqa: E402

NUMS_STRUCTURES = (1, 4, 13, 50)
# As planned for BTCV.
CHANNELS = (24, 48, 64)
BATCH_SHAPE = (2, 1, 40, 40, 40)
LOSSES = parse_losses({"batch_dice": 1.0, "cross_entropy": 1.0})
NUM_REPEATS = 8


def step_s(num_outputs: int, loss: Callable[[torch.Tensor], torch.Tensor]) -> float:
    """Return the shortest CPU time of a few steps with a loss of the logits."""
    network = CompactUNet(CHANNELS, 1, num_outputs)
    images = torch.randn(BATCH_SHAPE)
    times_s = []
    for _ in range(NUM_REPEATS):
        started_s = time.process_time()
        loss(network(images)).backward()
        times_s.append(time.process_time() - started_s)
    return min(times_s)


def measure(num_structures: int) -> dict[str, float]:
    """Return the seconds of a step with each loss."""
    classes = torch.randint(num_structures + 1, BATCH_SHAPE)
    is_labelled = torch.ones(len(classes), num_structures, dtype=torch.bool)
    labels = ClassLabels(classes, torch.ones(BATCH_SHAPE), is_labelled)
    peer = DiceCELoss(include_background=False, to_onehot_y=True, softmax=True, squared_pred=True)
    return {
        "Quorum": step_s(
            num_structures, lambda logits: categorical_loss(LOSSES, logits, labels, 0).total
        ),
        "MONAI": step_s(num_structures + 1, lambda logits: peer(logits, classes)),
    }


def main() -> None:
    torch.set_num_threads(1)
    times_s = pd.DataFrame(map(measure, NUMS_STRUCTURES), index=NUMS_STRUCTURES)
    print("CPU time, relative to Quorum's with one structure:")
    print((times_s / times_s.loc[1, "Quorum"]).round(2).rename_axis("structures"))


if __name__ == "__main__":
    main()
