"""A segmentation stays on the simulated GPU until it is a label map, and gives the CPU's masks."""

import io
from contextlib import nullcontext
from dataclasses import replace

import numpy as np
import pytest
import torch
from gpu_costs import counting_gpu_costs
from simulated_gpu import simulated_gpu
from torch.utils._python_dispatch import TorchDispatchMode

from quorum.images.geometry import Geometry
from quorum.images.legend import Channel, Legend, Structure
from quorum.images.resampling import grid_weights
from quorum.inference.crops import NetworkImage
from quorum.inference.description import SegmenterDescription
from quorum.inference.networks import Networks
from quorum.inference.segmenting import Segmenter
from quorum.learning.training.devices import choose_device
from quorum.results.prediction.torch_backend import TorchBackend

SHAPE = (10, 22, 20)
TARGET_SHAPE = (20, 29, 16)
WEIGHTS = grid_weights(
    Geometry.regular(SHAPE, (2, 1, 1)), Geometry.regular(TARGET_SHAPE, (1, 0.75, 1.25))
)
BLOCKS = np.random.default_rng(0).integers(0, 400, (1, 2, 2, 4), np.int16)
# Flipped, like an image that was reoriented.
IMAGE = NetworkImage(np.kron(BLOCKS, np.ones((5, 11, 5), np.int16))[:, ::-1], np.ones(SHAPE, bool))
ORGANS = tuple(Structure(name, (label,), label) for label, name in enumerate("abc", start=1))
MODELS = {
    "softmax": {},
    "ensemble": {"num_runs": 2, "min_confidences": {"a": 0.01}},
    "dropped organ": {"min_confidences": {"a": 0.99}},
    "thresholds": {"thresholds": [[0.4, 0.3, 0.5]]},
    "overlaps": {
        "structures": (Structure("a", (1, 2), 1), Structure("b", (2,), 2), ORGANS[2]),
        "thresholds": [[0.2, 0.3, 0.2]] * 2,
        "num_runs": 2,
    },
    "lesions": {"structures": (*ORGANS[:2], replace(ORGANS[2], is_lesion=True))},
}


class NearestValue(Networks):
    """Structure k is at values near 100 k. The result depends on the window and on the run."""

    batch_size = 3

    def __init__(self, backend, num_runs):
        self.backend = backend
        self.num_runs = num_runs

    def predict(self, crops):
        for run in range(self.num_runs):
            values = 0.9 * crops + 0.1 * crops.mean((2, 3, 4), keepdim=True) + 15 * run
            logits = torch.cat([-(values - 100 * k).abs() / 20 for k in range(4)], 1)
            yield logits.softmax(1)[:, 1:]

    def heat_map(self, crop, output):
        return None


class Copies(TorchDispatchMode):
    """Counts the bytes that are copied to the GPU, and from it."""

    to_gpu = to_host = 0

    def __torch_dispatch__(self, operation, types, args=(), kwargs=None):
        result = operation(*args, **(kwargs or {}))
        if operation is torch.ops.aten._to_copy.default and args[0].is_cpu != result.is_cpu:
            self.to_host += result.nbytes * result.is_cpu
            self.to_gpu += result.nbytes * args[0].is_cpu
        return result


def segment(structures=ORGANS, gpu_bytes=None, storage=None, **changes):
    settings = {"num_runs": 1, "thresholds": None, "crop_vox": (6, 12, 12)} | changes
    model = SegmenterDescription(
        name="values",
        legend=Legend((Channel("CT", "HU"),), structures, has_spacing=True),
        num_channels=1,
        image_unit="HU",
        spacing_zyx_mm=(2, 1, 1),
        clinical={},
        structures=[structure.name for structure in structures],
        largest_component=(),
        **settings,
    )
    backend = TorchBackend(choose_device())
    backend.gpu_bytes = gpu_bytes or backend.gpu_bytes
    segmenter = Segmenter(model, NearestValue(backend, model.num_runs))
    return segmenter.segment(IMAGE, (), weights=WEIGHTS, storage=storage)


def assert_same(result, expected):
    assert all(mask.num_voxels for mask in expected.masks.masks()[1:])
    np.testing.assert_array_equal(result.masks.to_readers(), expected.masks.to_readers())
    assert result.confidences == expected.confidences
    assert result.agreements == expected.agreements
    assert result.dropped_vox == expected.dropped_vox
    assert [each.confidence for each in result.objects] == [
        each.confidence for each in expected.objects
    ]


@pytest.mark.parametrize("name", MODELS)
def test_a_gpu_gives_the_cpus_result(name):
    expected = segment(**MODELS[name])
    with simulated_gpu():
        assert_same(segment(**MODELS[name]), expected)


@pytest.mark.parametrize("gpu_bytes", [45_000, 30_000, 8_000], ids=["slices", "rows", "bands"])
def test_a_gpu_with_little_memory_gives_the_same_result(gpu_bytes):
    expected = segment(num_runs=2)
    # The plan depends only on this number, and the CPU follows it faster than the simulation.
    assert_same(segment(num_runs=2, gpu_bytes=gpu_bytes), expected)


def test_the_image_goes_to_the_gpu_once_and_only_its_label_map_comes_back():
    with simulated_gpu(), Copies() as copies:
        segment()
    num_labels = np.prod(TARGET_SHAPE)
    assert num_labels < copies.to_host < num_labels + 200
    # The rest is the matrices that interpolate, and the windows' weights along each axis.
    assert IMAGE.values.nbytes < copies.to_gpu < 2 * IMAGE.values.nbytes


@pytest.mark.parametrize("name", ["softmax", "ensemble"])
def test_more_windows_do_not_make_python_wait_more_often_for_the_gpu(name):
    waits = []
    for crop_vox in (SHAPE, (6, 12, 12)):
        with simulated_gpu(), counting_gpu_costs() as costs:
            segment(crop_vox=crop_vox, **MODELS[name])
        waits.append(len(costs.waits))
    assert 0 < waits[0] == waits[1] < 20


def test_probabilities_from_a_gpu_are_the_cpus():
    maps = []
    for device in (nullcontext(), simulated_gpu()):
        with device:
            maps.append(list(segment(storage=io.BytesIO()).probabilities))
    np.testing.assert_allclose(*maps, atol=1e-5)
