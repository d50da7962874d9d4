"""Replay a training step as a CUDA graph, so that Python launches one graph and not 1000 kernels.

A replay repeats the kernels that were recorded, and skips the step's Python. So only steps are
captured whose task, network and losses all declare that they are `is_capturable`.
"""

import contextlib
from collections.abc import Iterable, Iterator, Sequence

import torch
from torch import Tensor
from torch.optim import Optimizer
from torch.utils._pytree import tree_leaves, tree_map_only

from quorum.config.gpu_speedups import has_gpu_speedups
from quorum.core.logs import LOG
from quorum.learning.training.step import Learner
from quorum.learning.training.step_results import StepResult
from quorum.learning.training.task import AnyTask, declares_capturable

# The first step makes the optimizer's state, and lets cuDNN and the compiler choose their kernels.
NUM_WARMUP_STEPS = 2


def is_capturable(task: AnyTask) -> bool:
    """Return whether all steps of a task do the same operations, and none of them on the host."""
    settings = task.settings
    parts = [task, settings.network, *settings.losses.values()]
    has_additions = settings.strategy or task.run.encoder or settings.start_from.frozen_steps
    # Each of several batches seeds the dropout anew.
    is_one_batch = settings.accumulate_batches == 1
    return all(map(declares_capturable, parts)) and is_one_batch and not has_additions


def suits_graph(learner: Learner) -> bool:
    """Return whether a learner's steps are replayed as a graph."""
    is_one_gpu = learner.device.type == "cuda" and learner.group.world_size == 1
    # The scaler of fp16 reads from the GPU, and so do some deterministic algorithms.
    waits = learner.speed.precision == "fp16" or learner.settings.is_deterministic
    return has_gpu_speedups() and is_one_gpu and not waits and is_capturable(learner.task)


class StepGraph:
    """Takes a learner's steps: a few as they are, and all further ones as a graph."""

    def __init__(self, learner: Learner) -> None:
        self._learner = learner
        # The default stream can't be captured, and autograd remembers the warm-up's stream.
        self._stream = torch.cuda.Stream(learner.device)
        self._has_failed = False
        self._shapes: list[object] = []
        self.release()

    @property
    def is_captured(self) -> bool:
        """Whether the next step of the same shapes is a replay."""
        return self._graph is not None

    def train_step(self, batches: Iterable[object]) -> StepResult:
        """Do `Learner.train_step`."""
        batches = list(batches)
        leaves = tree_leaves(batches)
        shapes = [leaf.shape if isinstance(leaf, Tensor) else leaf for leaf in leaves]
        if shapes != self._shapes:
            self._shapes = shapes
            self.release()
        if self._num_steps == NUM_WARMUP_STEPS and not self._has_failed:
            self._capture(batches)
        self._num_steps += 1
        if self._graph is None:
            return self._step_without_graph(batches)

        for recorded, leaf in zip(self._inputs, leaves, strict=True):
            if isinstance(recorded, Tensor):
                recorded.copy_(leaf)
        graph, result = self._graph
        graph.replay()
        return result._replace(values=result.values.clone())

    def release(self) -> None:
        """Drop the graph, whose memory nothing else can use. Later steps capture a new one."""
        self._graph: tuple[torch.cuda.CUDAGraph, StepResult] | None = None
        self._inputs: list[object] = []
        self._num_steps = 0
        torch.cuda.empty_cache()

    def make_room(self) -> None:
        """Release the graph unless as much memory is free as the training has taken."""
        free_bytes, _ = torch.cuda.mem_get_info(self._learner.device)
        if free_bytes < torch.cuda.memory_reserved(self._learner.device):
            self.release()

    def _step_without_graph(self, batches: Sequence[object]) -> StepResult:
        current = torch.cuda.current_stream()
        self._stream.wait_stream(current)
        with torch.cuda.stream(self._stream):
            result = self._learner.train_step(batches)
        current.wait_stream(self._stream)
        return result

    def _capture(self, batches: Sequence[object]) -> None:
        """Record a step on copies of its batches. That runs no kernel, so the weights stay."""
        inputs = tree_map_only(Tensor, torch.clone, batches)
        graph = torch.cuda.CUDAGraph()
        # Meanwhile, the thread of the data loader may pin memory.
        recording = torch.cuda.graph(graph, stream=self._stream, capture_error_mode="thread_local")
        try:
            with _capturable(self._learner.optimizers), recording:
                result = self._learner.train_step(inputs)
        except torch.OutOfMemoryError:
            # While it records, torch can't reuse the gaps in its memory as freely.
            LOG.info("the steps run without a CUDA graph, for which there is too little memory")
            self._has_failed = True
            self._learner.zero_grad()
            return
        self._graph = graph, result
        self._inputs = tree_leaves(inputs)


@contextlib.contextmanager
def _capturable(optimizers: Sequence[Optimizer]) -> Iterator[None]:
    """Allow the capture of fused optimizers. Outside of it, torch warns of this flag."""
    groups = [group for optimizer in optimizers for group in optimizer.param_groups]
    for group in groups:
        group["capturable"] = True
    try:
        yield
    finally:
        for group in groups:
            group["capturable"] = False
