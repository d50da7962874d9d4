"""The planner counts the memory that a loss allocates, and its plans fit into the GPU."""

import itertools

import pytest
import torch

from quorum.config.training import TrainingConfig
from quorum.learning.planning.costs import loss_bytes
from quorum.learning.planning.fingerprint import Fingerprint
from quorum.learning.planning.planner import make_plan
from quorum.learning.tasks.segmentation import softmax
from quorum.learning.tasks.segmentation.loss import categorical_loss, supervised_loss

SHAPE = (2, 100, 4, 32, 16)


def loss_of(output: torch.Tensor, settings: TrainingConfig) -> torch.Tensor:
    if settings.activation == "sigmoid":
        return supervised_loss(settings.losses, output, torch.zeros(SHAPE), torch.ones(SHAPE)).total
    shares = torch.ones(2, 1, *SHAPE[2:])
    is_labelled = torch.ones(SHAPE[:2], dtype=torch.bool)
    labels = softmax.ClassLabels(shares.long(), shares, is_labelled, has_unlabelled=False)
    return categorical_loss(settings.losses, output, labels, progress=0).total


@pytest.mark.parametrize("activation", ["softmax", "sigmoid"])
@pytest.mark.parametrize("losses", [{"batch_dice": 1}, {"dice": 1, "focal": 1}])
def test_the_planner_counts_the_peak_of_the_real_loss(monkeypatch, activation, losses):
    settings = TrainingConfig(activation=activation, losses=losses | {"cross_entropy": 1})
    # As for the crops of a GPU.
    monkeypatch.setattr(softmax, "_MAX_WHOLE_VALUES", 0)
    output = torch.zeros(SHAPE, dtype=torch.bfloat16, requires_grad=True)
    with torch.autograd.profiler.profile(profile_memory=True, use_kineto=True) as profile:
        loss_of(output, settings).backward()
    events = sorted(profile.kineto_results.events(), key=lambda event: event.start_ns())
    changes = [event.nbytes() for event in events if event.name() == "[memory]"]
    bytes_per_value = max(itertools.accumulate(changes)) / output.numel()
    assert bytes_per_value == pytest.approx(loss_bytes(settings), rel=0.1)


def xrays(size_vox: tuple[int, int, int], **facts) -> Fingerprint:
    return Fingerprint(
        num_cases=300,
        num_fully_drawn_patients=300,
        has_sparse_masks=False,
        spacing_mm=(1, 1, 1),
        median_vox=size_vox,
        large_vox=size_vox,
        largest_vox=size_vox,
        window=(0, 255),
        num_channels=1,
        is_scaled_per_image=False,
        are_cubes=False,
        mixes_planes=False,
        left_right_axes=["x"],
        **facts,
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("size_vox", "num_structures", "given"),
    [
        pytest.param((1, 768, 1536), 32, {}, id="a loss for missing teeth"),
        pytest.param((1, 768, 1536), 2, {"batch_size": 3}, id="the user's batch"),
        pytest.param((1, 700, 700), 117, {}, id="a pretrained network for whole images"),
    ],
)
def test_a_plan_fits_the_memory_that_it_was_made_for(size_vox, num_structures, given):
    settings = TrainingConfig.parse({"budget": 50_000, "gpu_memory_gb": 8, **given}, "full")
    facts = {"has_exclusive_labels": True, "has_absent_structures": True}
    _, plan = make_plan(settings, xrays(size_vox, num_structures=num_structures, **facts))
    assert 4 < plan.memory_gb <= 8
