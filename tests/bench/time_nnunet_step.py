"""Print the median time [s] of nnU-Net's training step, for tests/check_gpu.py.

    .venv-nnunet/bin/python tests/bench/time_nnunet_step.py DEVICE SIDE STRUCTURES BATCH STEPS

nnU-Net plans its own network for cubic volumes of this side. Its batch is ready beforehand, since
in a training, other processes augment the batches.
"""

import json
import os
import statistics
import sys
import tempfile
import time
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import torch
from bench_nnunet_plans import DATASET, create_planner

CONFIGURATION = "3d_fullres"


def create_trainer(root: Path, device: str, side_vox: int, num_structures: int, batch_size: int):
    """Return nnU-Net's initialised trainer. On NVIDIA's GPUs, it compiles its network."""
    from nnunetv2.training.nnUNetTrainer.nnUNetTrainer import nnUNetTrainer

    fingerprint = SimpleNamespace(num_channels=1, num_structures=num_structures, memory_gb=8)
    planner = create_planner(fingerprint, root)
    plan = planner.get_plans_for_configuration(np.ones(3), np.full(3, side_vox), "none", 1e9, {})
    plans = {
        "dataset_name": DATASET,
        "plans_name": "nnUNetPlans",
        "continue_training": False,
        "configurations": {CONFIGURATION: plan | {"batch_size": batch_size, "batch_dice": True}},
    }
    description = json.loads((root / DATASET / "dataset.json").read_text())
    description["labels"]["background"] = description["labels"].pop("label 0")
    # The trainer looks at the files' suffix to choose its class of data set.
    (root / DATASET / "none").mkdir()
    (root / DATASET / "none/case.b2nd").touch()
    trainer = nnUNetTrainer(plans, CONFIGURATION, 0, description, torch.device(device))
    trainer.initialize()
    return trainer


def time_step(trainer, num_structures: int, num_steps: int) -> float:
    """Return the median time of the steps after the first."""
    crop_vox = np.array(trainer.configuration_manager.patch_size)

    def shape(scale=1):
        return (trainer.batch_size, 1, *np.rint(crop_vox * scale).astype(int).tolist())

    def ready(tensor):
        return tensor.pin_memory() if trainer.device.type == "cuda" else tensor

    batch = {
        "data": ready(torch.randn(shape())),
        "target": [
            ready(torch.randint(num_structures + 1, shape(scale), dtype=torch.int16))
            for scale in trainer._get_deep_supervision_scales()
        ],
    }
    durations_s = []
    for _ in range(1 + num_steps):
        started_s = time.perf_counter()
        # It returns the loss on the CPU, so the GPU has finished.
        trainer.train_step(batch)
        durations_s.append(time.perf_counter() - started_s)
    return statistics.median(durations_s[1:])


def main() -> None:
    device = sys.argv[1]
    side_vox, num_structures, batch_size, num_steps = map(int, sys.argv[2:])
    # As nnU-Net's own command does.
    torch.backends.cudnn.benchmark = True
    with tempfile.TemporaryDirectory() as root:
        # nnU-Net reads these when it is imported.
        os.environ.update(nnUNet_raw=root, nnUNet_preprocessed=root, nnUNet_results=root)
        trainer = create_trainer(Path(root), device, side_vox, num_structures, batch_size)
        print(time_step(trainer, num_structures, num_steps))


if __name__ == "__main__":
    main()
