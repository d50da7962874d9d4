"""The blocks `optimizer`, `schedule` and `speed` of `train_model`."""

from typing import Annotated, Literal, TypeAlias

from pydantic import (
    Field,
    NonNegativeFloat,
    NonNegativeInt,
    PositiveFloat,
)

from quorum.core.settings import Settings

_Decay: TypeAlias = Annotated[float, Field(ge=0, lt=1)]


class OptimizerConfig(Settings):
    """The optimizer."""

    name: Literal["adamw", "muon", "sgd"] = "adamw"
    """The optimizer. With `muon`, convolutions learn in fewer steps.

    For plain Adam, choose `adamw` with a `weight_decay` of 0.

    Source: Loshchilov & Hutter 2019, arXiv 1711.05101; Liu 2025, arXiv 2502.16982.
    """
    learning_rate: PositiveFloat = 0.003
    """Peak learning rate."""
    weight_decay: NonNegativeFloat = 0.01
    """Weight decay."""
    momentum: float = Field(default=0.99, ge=0, lt=1)
    """Nesterov momentum of `sgd`.

    Source: nnU-Net v2 uses 0.99.
    """
    betas: tuple[_Decay, _Decay] = (0.9, 0.999)
    """Decay of the two moments of `adamw`, and of the momentum of `muon`.

    Source: Kingma & Ba 2015, Adam (arXiv 1412.6980).
    """


class ScheduleConfig(Settings):
    """The schedule of the learning rate."""

    name: Literal["cosine", "polynomial", "inverse_time", "constant"] = "cosine"
    """The schedule after the warm-up.

    Source: Loshchilov & Hutter 2017, arXiv 1608.03983; `polynomial` as in nnU-Net.
    """
    warmup_steps: NonNegativeInt = 30
    """Number of steps in which the learning rate rises from 0."""
    decay: NonNegativeFloat = 0.0
    """With `inverse_time`, the learning rate is divided by 1 + decay * step, as in Keras."""


class SpeedConfig(Settings):
    """Settings for speed, measured by tests/bench/bench_training.py. A run records those used."""

    precision: Literal["auto", "fp32", "bf16", "fp16"] = "auto"
    """The precision of the network's layers; weights and losses stay in fp32.

    `auto` takes `bf16` where the hardware has it, and `fp16` on older GPUs such as the T4.
    A trained classifier is always scored in fp32. A GPU never replaces fp32 by TF32.
    """
    is_channels_last: Literal["auto"] | bool = "auto"
    """Whether to use the channels-last memory layout.

    `auto`: on a CPU; and on an NVIDIA GPU in 16 bits, if the network's normalisation is by batch.
    """
    is_compiled: Literal["auto"] | bool = "auto"
    """Whether to use `torch.compile` for the network and a segmentation's loss. It takes a minute.

    `auto`: on a GPU, if `is_deterministic` is off, and the remaining steps are measured to save
    more time than the compiling takes.
    """
