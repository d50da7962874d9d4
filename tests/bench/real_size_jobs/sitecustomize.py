"""What bench_real_size.py adds to each Python process: a record of its costs, and stand-ins."""

import atexit
import os
import re
import sys
import time
from pathlib import Path

STARTED_S = time.monotonic()
STEP = Path(sys.argv[0]).stem


def record_costs(output: str) -> None:
    """Record the kernel's high-water mark of the memory, which sampling could miss."""
    peak_kib = int(re.findall(r"VmHWM:\s+(\d+)", Path("/proc/self/status").read_text())[0])
    wall_s = time.monotonic() - STARTED_S
    cpu_s = sum(os.times()[:4])
    with open("usage.csv", "a") as table:
        print(STEP, output, peak_kib * 1024 / 1e6, wall_s / 60, cpu_s / 60, sep=",", file=table)


def replace_dinov2() -> None:
    """Let one random layer compute the features of each patch."""
    import torch
    from torch.nn import functional

    from quorum.learning.networks.blocks.dinov2 import DINOV2_PATCH_PX, NUM_FEATURES, Dinov2

    random = torch.Generator().manual_seed(0)
    side_px = DINOV2_PATCH_PX // 2
    weights = torch.randn(NUM_FEATURES, 1, side_px, side_px, generator=random)
    positions = torch.randn(NUM_FEATURES, 64, 64, generator=random)

    def forward(self: Dinov2, image: torch.Tensor) -> torch.Tensor:
        maps = functional.conv2d(image[:, :1, ::2, ::2], weights, stride=side_px)
        return (maps + positions[:, : maps.shape[2], : maps.shape[3]]).relu()

    Dinov2.forward = forward


def shrink_unet_inputs() -> None:
    """Let the tiny U-Net see every fourth voxel. Its outputs keep their size."""
    from torch.nn import functional

    from quorum.learning.networks.dynunet.model import DynUNet

    forward = DynUNet.forward
    DynUNet.forward = lambda self, image: functional.interpolate(
        forward(self, image[..., ::4, ::4, ::4]), scale_factor=4
    )


if outputs := [sys.argv[k + 1] for k, flag in enumerate(sys.argv) if flag.startswith("--out-")]:
    atexit.register(record_costs, outputs[0])
if STEP == "extract_features":
    replace_dinov2()
if STEP in ("predict_samples", "measure_fit", "check_labels"):
    shrink_unet_inputs()
if os.environ.get("BENCH_SKIPS_HASHING"):
    from quorum.core.content_digests import DigestCache

    # A dry run would read all of the many links to the same few images.
    DigestCache.digest = lambda self, path: ""
