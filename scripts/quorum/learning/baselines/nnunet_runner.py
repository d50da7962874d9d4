"""Start nnU-Net in its own environment, and exchange files with it.

The other side is `nnunet_job.py`.
"""

import ctypes
import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, TypedDict

import numpy as np

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.core.paths import PACKAGE
from quorum.images.geometry import Geometry
from quorum.inference.mask_rule import MaskRule
from quorum.learning.baselines.nnunet_data import DATASET_ID, DATASET_NAME
from quorum.learning.baselines.nnunet_inputs import ImageWithGeometry
from quorum.learning.training.gpu_locks import claim_gpu, visible_gpu_ids

THRESHOLD = 0.5
"""The lowest probability inside the mask of a region, or of the only structure."""

_JOB_SCRIPT = Path(__file__).resolve().with_name("nnunet_job.py")
_START_TIMEOUT_S = 60
# prctl(2): the signal that a process gets when its parent dies.
_PR_SET_PDEATHSIG = 1
_FIND_NNUNET = "import importlib.util, sys; sys.exit(importlib.util.find_spec('nnunetv2') is None)"
# Quorum's folder comes last, because it may be a site-packages with another build of torch.
_CHOOSE_DEVICE = """
import logging, sys, torch
sys.path.append(sys.argv[1])
from quorum.core.errors import InputError
from quorum.learning.training.devices import choose_device_type
logging.basicConfig(level=logging.INFO, format="%(message)s")
try:
    print(choose_device_type(), torch.cuda.device_count())
except InputError as error:
    sys.exit(f"error: {error}")
"""


class NnunetTraining(TypedDict):
    """What nnU-Net is trained on, and for how long. A checkpoint belongs to these values."""

    split: dict[str, list[str]]
    """The samples' ids, under `train` and `val`."""
    epochs: int
    """0 for nnU-Net's own schedule, which ignores the next two."""
    iterations_per_epoch: int
    batch_size: int
    memory_gb: float | None
    """The GPU memory that patches are planned for; None for nnU-Net's default."""


class NnunetJob(NnunetTraining):
    """The file job.json: the input of `nnunet_job.py`."""

    dataset: int
    preprocessed: str
    """The folder of the preprocessed data set."""
    results: str
    """The folder of the checkpoints."""
    images: str
    """The folder of the images to predict, `0.npy` and so on."""
    spacings_mm: list[list[float]]
    """The spacing of each of them."""
    probabilities: str
    """The folder for the predictions, under the same names, and for plan.json."""
    flips: bool
    threads: int
    device: str


class NnunetPlan(TypedDict):
    """The file plan.json: the network that nnU-Net planned, and the cost of predicting with it."""

    num_parameters: int
    spacing_mm: list[float]
    patch_vox: list[int]
    has_regions: bool
    """Whether structures overlap, so that each has a sigmoid. Otherwise they share a softmax."""
    batch_size: int
    prediction_cpu_s: float
    """The part of the job's CPU time that went into predicting, which our trainings don't count."""


class Output(NamedTuple):
    """nnU-Net's prediction of one image."""

    probabilities: FloatArray
    """float16 (structure, z, y, x)."""
    geometry: Geometry
    rule: MaskRule
    """How nnU-Net turns them into masks."""


@dataclass(frozen=True)
class JobResult:
    """What a job has left in its folder."""

    plan: NnunetPlan
    folder: Path
    geometries: list[Geometry]

    def outputs(self) -> Iterator[Output]:
        """Yield the prediction of each image."""
        for number, geometry in enumerate(self.geometries):
            probabilities = np.load(self.folder / f"{number}.npy")
            rule = MaskRule(thresholds=None, is_exclusive=True)
            if self.plan["has_regions"]:
                rule = MaskRule(np.full(len(probabilities), THRESHOLD), is_exclusive=False)
            yield Output(probabilities, geometry, rule)


def check_environment(python: Path) -> None:
    """Check that a Python exists and has nnU-Net.

    Raises:
        InputError: If not.
    """
    expected = (
        "a separate Python environment with the package nnunetv2, to train the nnU-Net baseline"
    )
    fix = "create that environment, by running this in your clone of Quorum: make env-nnunet"
    if not python.is_file():
        raise InputError(f"nnU-Net's Python {python} doesn't exist", expected, fix)
    try:
        subprocess.run([python, "-c", _FIND_NNUNET], timeout=_START_TIMEOUT_S, check=True)
    except (OSError, subprocess.SubprocessError) as error:
        raise InputError(f"the Python {python} has no nnU-Net", expected, fix) from error


def choose_nnunet_device(python: str | Path) -> str:
    """Return the device for nnU-Net, `cpu`, `cuda` or `mps`, and log it.

    nnU-Net's environment has its own build of torch, so the choice is made by running `python`.
    nnU-Net always takes the first GPU that it sees. So if there are several, this claims one and
    sets `CUDA_VISIBLE_DEVICES`, which the processes started later inherit.

    Raises:
        InputError: If the job asks for a GPU that this build can't use, or torch doesn't start.
    """
    argv = [python, "-c", _CHOOSE_DEVICE, PACKAGE.parent]
    result = subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode:
        raise InputError(
            f"nnU-Net's Python {python} has no device to train on, because its check for a GPU or "
            "CPU failed",
            "a build of PyTorch that works on this machine",
            "read PyTorch's error above, and install a build that suits this machine into that "
            "Python environment",
        )
    device_type, count = result.stdout.split()[-2:]
    num_gpus = int(count)
    if device_type == "cuda" and num_gpus > 1:
        os.environ["CUDA_VISIBLE_DEVICES"] = visible_gpu_ids(num_gpus)[claim_gpu(num_gpus)]
    return device_type


def raw_folder(folder: Path) -> Path:
    """Return where a job that works in `folder` expects its data set."""
    return folder / "raw"


def results_folder(folder: Path) -> Path:
    """Return where a job that works in `folder` keeps its model."""
    return folder / "results"


def run_job(
    python: Path,
    folder: Path,
    training: NnunetTraining,
    images: Iterable[ImageWithGeometry],
    *,
    flips: bool,
    threads: int,
    device: str,
) -> JobResult:
    """Let nnU-Net plan, train and predict. It resumes from what it finds in its folder.

    Args:
        python: The interpreter of nnU-Net's environment.
        folder: Where it works. `raw_folder(folder)` holds the data set.
        training: The split and the budget.
        images: What to predict.
        flips: Whether to average the predictions over flips.
        threads: The number of threads.
        device: From `choose_nnunet_device`.

    Raises:
        InputError: If nnU-Net fails.
    """
    for name in ("preprocessed", "results", "images", "probabilities"):
        (folder / name).mkdir(parents=True, exist_ok=True)
    geometries = []
    for number, volume in enumerate(images):
        np.save(folder / "images" / f"{number}.npy", volume.image)
        geometries.append(volume.geometry)

    job: NnunetJob = {
        **training,
        "dataset": DATASET_ID,
        "preprocessed": str(folder / "preprocessed" / DATASET_NAME),
        "results": str(results_folder(folder)),
        "images": str(folder / "images"),
        "spacings_mm": [list(geometry.spacing_mm) for geometry in geometries],
        "probabilities": str(folder / "probabilities"),
        "flips": flips,
        "threads": threads,
        "device": device,
    }
    (folder / "job.json").write_text(json.dumps(job), encoding="utf-8")
    _run_script(python, folder)
    plan = json.loads((folder / "probabilities" / "plan.json").read_text(encoding="utf-8"))
    return JobResult(plan, folder / "probabilities", geometries)


def _run_script(python: Path, folder: Path) -> None:
    environment = os.environ | {
        "nnUNet_raw": str(raw_folder(folder)),
        "nnUNet_preprocessed": str(folder / "preprocessed"),
        "nnUNet_results": str(results_folder(folder)),
        # The planner's number of threads.
        "nnUNet_n_proc_DA": "1",
        "nnUNet_compile": "false",
        # So that a killed job's log is complete.
        "PYTHONUNBUFFERED": "1",
    }
    argv = [python, _JOB_SCRIPT, folder / "job.json"]
    result = subprocess.run(argv, env=environment, preexec_fn=_die_with_parent, check=False)
    if result.returncode:
        raise InputError(
            "the training of the nnU-Net baseline failed: nnU-Net exited with status "
            f"{result.returncode}",
            "a successful training",
            "look for the cause in nnU-Net's last lines above, remove it, and repeat your "
            "command; the training resumes from its last epoch",
        )


def _die_with_parent() -> None:
    """Have the kernel end this process with its parent. Otherwise it would train on for days."""
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
