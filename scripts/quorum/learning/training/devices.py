"""Choose the device that a job computes on, and name it in the job's log.

The environment variable QUORUM_DEVICE is `auto` (the default), `cpu`, `cuda` or, for Apple's GPU,
`mps`. The workflow sets it to `cuda` for jobs that ask for a GPU, so that they never use the CPU
unnoticed.

nnU-Net's environment imports this module too: it must need no other package than torch.
"""

import functools
import logging
import os
import re
import subprocess
import warnings
from dataclasses import dataclass
from typing import Literal

import torch
from torch.nn import functional
from torch.nn.modules.batchnorm import _BatchNorm
from torch.nn.modules.module import register_module_forward_pre_hook

from quorum.core.errors import InputError
from quorum.learning.training.gpu_locks import claim_gpu

CPU = torch.device("cpu")
GPU = torch.device("cuda")
APPLE_GPU = torch.device("mps")
INSTALL_GUIDE = "https://pytorch.org/get-started/locally/"
PINNED_TORCH = "torch==2.15.0"
GPU_REMEDY = (
    f"uninstall torch, and install {PINNED_TORCH} in a build that fits the GPU and its driver "
    f"({INSTALL_GUIDE})"
)
DEVICE_CHOICES = ("auto", "cpu", "cuda", "mps")

_LOG = logging.getLogger("quorum")
_DRIVER_TIMEOUT_S = 5
_TRIAL_TOLERANCE = 1e-3
_ARCHITECTURE = re.compile(r"(?P<kind>sm|compute)_(?P<major>\d+)(?P<minor>\d)[a-z]?")


@dataclass(frozen=True)
class Gpu:
    """A GPU that torch can see."""

    name: str
    capability: tuple[int, int]
    """CUDA compute capability: major and minor version."""


@dataclass(frozen=True)
class Machine:
    """What decides whether torch can use this machine's GPUs."""

    torch_version: str
    toolkit: str | None
    """What torch was built with, such as `CUDA 13.0`; None for a CPU build."""
    driver: str | None
    """Version of NVIDIA's driver; None if `nvidia-smi` reports none."""
    architectures: tuple[str, ...] = ()
    """What torch has kernels for, such as `sm_80`; only known if it sees a GPU."""
    gpus: tuple[Gpu, ...] = ()
    cuda_error: str | None = None
    """What torch reported if CUDA failed to start."""
    has_apple_gpu: bool = False


@functools.cache
def choose_device() -> torch.device:
    """Return the device of this process, and log it once.

    Of several GPUs it takes one with few of Quorum's jobs, and makes it torch's current device.

    Raises:
        InputError: See `choose_device_type`.
    """
    device_type = choose_device_type()
    if device_type == "cpu":
        return CPU
    if device_type == "mps":
        # For all networks of this process, whoever builds them.
        register_module_forward_pre_hook(_make_batch_norm_contiguous)  # type: ignore[arg-type]
        return APPLE_GPU
    num_gpus = torch.cuda.device_count()
    # The processes of a training on several GPUs have been given one each.
    has_own_gpu = torch.distributed.is_available() and torch.distributed.is_initialized()
    if num_gpus <= 1 or has_own_gpu:
        return GPU
    index = claim_gpu(num_gpus)
    torch.cuda.set_device(index)
    _LOG.info("this job uses cuda:%d of %d GPUs", index, num_gpus)
    return torch.device("cuda", index)


def choose_device_type() -> Literal["cpu", "cuda", "mps"]:
    """Return the kind of device that this process computes on, and log it.

    With `auto`, this is the GPU if torch can use it, otherwise the CPU. On NVIDIA's, it turns off
    TF32, so that fp32 is as precise as on the CPU.

    Raises:
        InputError: If QUORUM_DEVICE is unknown, or names a GPU that isn't usable.
    """
    requested = os.environ.get("QUORUM_DEVICE") or "auto"
    if requested not in DEVICE_CHOICES:
        raise InputError(
            f"the environment variable QUORUM_DEVICE is {requested!r}, which isn't a device that "
            "Quorum can train on",
            "auto, cpu, cuda or mps",
            "set it to one of these, as in `export QUORUM_DEVICE=cpu`, or unset it",
        )
    if requested == "cpu":
        _LOG.info("device: cpu (QUORUM_DEVICE=cpu)")
        return "cpu"

    machine = inspect_machine()
    if wants_apple_gpu(machine, requested):
        return _apple_gpu_or_cpu(machine)
    software = describe_software(machine)
    problem = find_gpu_problem(machine)
    if problem is None:
        names = ", ".join(gpu.name for gpu in machine.gpus)
        _LOG.info("device: cuda (%s; %s)", names, software)
        # By default, convolutions in fp32 would round their inputs to three digits (TF32).
        torch.backends.cudnn.allow_tf32 = False
        return "cuda"

    if requested == "cuda":
        raise InputError(
            f"this job asks for a GPU, but {problem} ({software})",
            "a GPU that torch can use",
            f"{GPU_REMEDY}, or use the CPU: give the rule the resource gpu=0, "
            "or set QUORUM_DEVICE=cpu",
        )
    _LOG.info("device: cpu (%s)", software)
    if machine.driver or machine.gpus:
        _LOG.warning("warning: no GPU is used, because %s; to use one, %s.", problem, GPU_REMEDY)
    return "cpu"


def find_gpu_problem(machine: Machine) -> str | None:
    """Return why torch can't use a machine's GPUs, or None if it can use all that it sees."""
    if machine.toolkit is None:
        return "torch was built without CUDA"
    if machine.cuda_error:
        return f"CUDA doesn't start: {machine.cuda_error}"
    if not machine.gpus:
        return "torch sees no GPU"
    for gpu in machine.gpus:
        if not _has_kernels(machine.architectures, gpu.capability):
            major, minor = gpu.capability
            return (
                f"the {gpu.name} has compute capability {major}.{minor}, "
                f"and torch only has kernels for {' '.join(machine.architectures)}"
            )
    return None


def wants_apple_gpu(machine: Machine, requested: str) -> bool:
    """Return whether a value of QUORUM_DEVICE means Apple's GPU on a machine."""
    return requested == "mps" or (requested == "auto" and machine.has_apple_gpu)


def find_apple_gpu_problem(machine: Machine) -> str | None:
    """Return why Apple's GPU can't be used for training, or None if it can.

    A small trial must give the same gradient there as on the CPU. The GPU's operations depend on
    the versions of torch and macOS, and a virtual machine may report a GPU that doesn't work.
    """
    if not machine.has_apple_gpu:
        return "torch sees no Apple GPU"
    try:
        on_gpu = _trial_gradient(APPLE_GPU)
    except (RuntimeError, TypeError) as error:
        first_line = str(error).partition("\n")[0]
        return f"Apple's GPU fails in a trial: {first_line}"
    if not torch.allclose(on_gpu, _trial_gradient(CPU), rtol=_TRIAL_TOLERANCE):
        return "Apple's GPU and the CPU differ in a trial"
    return None


def give_up_apple_gpu(problem: str) -> None:
    """Warn that this job uses the CPU, because Apple's GPU has a problem.

    Raises:
        InputError: Instead, if QUORUM_DEVICE requests that GPU.
    """
    if os.environ.get("QUORUM_DEVICE") == "mps":
        raise InputError(
            f"the environment variable QUORUM_DEVICE is mps, but {problem} (torch "
            f"{torch.__version__})",
            "a Mac with a GPU that PyTorch supports",
            "update macOS, or set QUORUM_DEVICE=cpu",
        )
    _LOG.warning("warning: no GPU is used, because %s.", problem)


def inspect_machine() -> Machine:
    """Return torch's build, the driver and the visible GPUs, without allocating GPU memory."""
    gpus: tuple[Gpu, ...] = ()
    errors: list[str] = []
    # If the driver is too old, torch only warns.
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        try:
            gpus = _list_gpus()
        except RuntimeError as error:
            errors.append(str(error))
    if not gpus:
        errors += [str(warning.message) for warning in caught]
    return Machine(
        torch_version=str(torch.__version__),
        toolkit=_toolkit(),
        driver=_driver_version(),
        architectures=tuple(torch.cuda.get_arch_list()) if gpus else (),
        gpus=gpus,
        cuda_error=" ".join(errors[0].split()) if errors else None,
        has_apple_gpu=torch.backends.mps.is_available(),
    )


def describe_software(machine: Machine) -> str:
    """Return torch's build and the driver, as a phrase."""
    if machine.has_apple_gpu:
        return f"torch {machine.torch_version} for Metal"
    build = f"torch {machine.torch_version} for {machine.toolkit or 'CPUs'}"
    driver = f"NVIDIA driver {machine.driver}" if machine.driver else "no NVIDIA driver found"
    return f"{build}; {driver}"


def _apple_gpu_or_cpu(machine: Machine) -> Literal["cpu", "mps"]:
    """Return `mps` if Apple's GPU works, otherwise `cpu`, and log the choice.

    Raises:
        InputError: If it doesn't work, and `mps` was requested.
    """
    software = describe_software(machine)
    problem = find_apple_gpu_problem(machine)
    if problem is None:
        _LOG.info("device: mps (Apple's GPU; %s)", software)
        return "mps"
    _LOG.info("device: cpu (%s)", software)
    give_up_apple_gpu(problem)
    return "cpu"


def _make_batch_norm_contiguous(
    module: torch.nn.Module, inputs: tuple[torch.Tensor, ...]
) -> tuple[torch.Tensor, ...] | None:
    """Make the input of a batch normalisation on Apple's GPU contiguous, as a forward pre-hook.

    For other layouts, such as channels-last, its backward pass fails or is wrong there
    (pytorch/pytorch#175189). Networks make such layouts themselves, by permuting axes.
    """
    if isinstance(module, _BatchNorm) and inputs and inputs[0].device.type == APPLE_GPU.type:
        return (inputs[0].contiguous(), *inputs[1:])
    return None


def _trial_gradient(device: torch.device) -> torch.Tensor:
    """Run a U-Net's typical 3D operations on a device, and return their kernel's gradient.

    The inputs are fixed and the result is on the CPU, so that devices can be compared.
    """
    # The caller may be predicting, with gradients switched off.
    with torch.inference_mode(False), torch.enable_grad():
        image = torch.linspace(0, 1, 8**3).reshape(1, 1, 8, 8, 8).to(device)
        kernel = torch.linspace(0, 1, 3**3).reshape(1, 1, 3, 3, 3).to(device).requires_grad_()
        features = functional.conv3d(image, kernel, padding=1)
        features = functional.max_pool3d(features, 2)
        features = functional.conv_transpose3d(features, kernel, stride=2)
        features = functional.interpolate(features, scale_factor=2, mode="trilinear")
        (gradient,) = torch.autograd.grad(features.mean(), kernel)
    return gradient.cpu()


def _list_gpus() -> tuple[Gpu, ...]:
    if not torch.cuda.is_available():
        return ()
    return tuple(
        Gpu(torch.cuda.get_device_name(index), torch.cuda.get_device_capability(index))
        for index in range(torch.cuda.device_count())
    )


def _toolkit() -> str | None:
    if torch.version.cuda:
        return f"CUDA {torch.version.cuda}"
    if torch.version.hip:
        return f"ROCm {torch.version.hip}"
    return None


def _driver_version() -> str | None:
    argv = ["nvidia-smi", "--query-gpu=driver_version", "--format=csv,noheader"]
    try:
        output = subprocess.check_output(
            argv, stderr=subprocess.DEVNULL, encoding="utf-8", timeout=_DRIVER_TIMEOUT_S
        )
    except OSError, subprocess.SubprocessError:
        return None
    return next(iter(output.split()), None)


def _has_kernels(architectures: tuple[str, ...], capability: tuple[int, int]) -> bool:
    """Return whether a build for some architectures runs on a GPU of a compute capability.

    Binaries (`sm_`) run on later GPUs of their major version; PTX (`compute_`) on any later one.
    Source: CUDA C++ Programming Guide, "Binary Compatibility".
    """
    matches = [match for name in architectures if (match := _ARCHITECTURE.fullmatch(name))]
    if not matches:
        return True  # AMD's architectures have no compute capability.
    for match in matches:
        built_for = (int(match["major"]), int(match["minor"]))
        is_same_family = built_for[0] == capability[0]
        if built_for <= capability and (is_same_family or match["kind"] == "compute"):
            return True
    return False
