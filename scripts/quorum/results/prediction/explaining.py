"""Compute, test and store the heat maps of a trained model's predictions."""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor, nn

from quorum.config.evaluation import ExplanationConfig
from quorum.core.arrays import FloatArray, IntArray, paste
from quorum.core.files import atomic_file
from quorum.core.logs import LOG
from quorum.core.provenance import current_provenance
from quorum.core.tables import Row
from quorum.data.samples.shards import SampleSet
from quorum.learning.training.batches import fixed_spec
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.store import load_store
from quorum.learning.training.task import AnyTask
from quorum.results.prediction.explanation_targets import (
    Target,
)
from quorum.results.prediction.explanations.files import (
    METHOD_LABELS,
    ExplanationAttributes,
    write_explanations,
)
from quorum.results.prediction.explanations.heat_maps import (
    ClassMap,
    HeatMaps,
    ListsEvidence,
    PooledLogit,
    check_sanity,
    resize_map,
)
from quorum.results.prediction.explanations.map_tests import measure_maps

# Each patch takes a pass of the network: with small ones, a whole image takes minutes.
_MAX_PATCHES_PER_SIDE = 8
# If the mask is an input, finding it proves nothing: only these tests remain.
_TESTS_WITHOUT_MASK = ("deletion", "insertion")


class Explanation(NamedTuple):
    """A nodule's maps on its cube's grid, and its rows of the three tables."""

    sample_id: str
    trained: HeatMaps
    randomised: HeatMaps
    sanity: list[Row]
    tests: list[Row]
    evidence: list[Row]


class Explainer:
    """Explains the predictions of one model, nodule by nodule."""

    def __init__(
        self,
        model: TrainedModel,
        task: AnyTask,
        samples: SampleSet,
        config: ExplanationConfig,
        device: torch.device,
    ) -> None:
        self._model = model
        self._samples = samples
        self._config = config
        self._device = device
        # Whole crops, cut as the task cuts them to train.
        self._task = task.with_settings(training_crop_vox=None)
        self._network = model.load_network(device)
        # Random weights for the sanity check; their seed differs from that of the training.
        untrained = task.build_network(model.run.seed + 1, device.type)
        self._untrained = untrained.to(device).eval()

    def explain(self, target: Target) -> Explanation:
        """Return a prediction's heat maps, their sanity check, and a classifier's tests."""
        index = self._samples.index_of[target.sample_id]
        inputs = self._crop(index, target.start)
        network = self._network
        untrained = self._untrained
        # Only a classifier's target names an output. ClassMap lets it be explained as a segmenter.
        if target.output is not None:
            network = ClassMap(network, target.output)
            untrained = ClassMap(untrained, target.output)
        min_patch_vox = np.array(target.mask.shape) // _MAX_PATCHES_PER_SIDE
        check = check_sanity(
            network,
            untrained,
            inputs,
            target.mask,
            methods=self._config.methods,
            patch_vox=np.maximum(self._config.patch_vox, min_patch_vox).tolist(),
        )
        tests = []
        settings = self._model.settings
        # The tests take about a hundred passes: through all slices of a volume, that is too slow.
        is_slice_by_slice = settings.is_linear_probe and settings.network.dimensions == 3
        # The maps of whole images are scored on all held-out images, by score_other_tasks.
        if target.output is not None and not (is_slice_by_slice or self._samples.is_whole):
            tests = self._test_maps(network, inputs, check.trained, target)
        evidence = []
        if isinstance(self._task, ListsEvidence):
            evidence = self._task.list_evidence(self._model, self._network, inputs)

        sample_columns: Row = {
            **self._model.run.id_columns,
            "data_kind": self._samples.data_kind,
            "sample_id": target.sample_id,
        }
        patient_columns = sample_columns | {"patient_id": str(self._samples.patient_id[index])}
        return Explanation(
            target.sample_id,
            trained=self._on_cube(check.trained, target.start),
            randomised=self._on_cube(check.randomised, target.start),
            sanity=[sample_columns | row for row in check.rows],
            tests=[patient_columns | row for row in tests],
            evidence=[patient_columns | row for row in evidence],
        )

    def _crop(self, index: int, start: IntArray) -> Tensor:
        """Return a sample's crop from the voxel `start` (z, y, x) on: (1, channel, z, y, x)."""
        task = self._task
        store = load_store(self._samples, [index], arrays=task.arrays, columns=task.columns)
        inputs: Tensor = task.make_batch(store, fixed_spec([0], [start.tolist()])).inputs
        return inputs.to(self._device)

    def _test_maps(
        self, network: nn.Module, inputs: Tensor, maps: HeatMaps, target: Target
    ) -> list[Row]:
        """Return the rows of `measure_maps` for a crop's heat maps, against the readers' mask.

        `inputs` is the crop: (1, channel, z, y, x). If the network is given a mask, only
        `_TESTS_WITHOUT_MASK` are kept.
        """
        index = self._samples.index_of[target.sample_id]
        consensus = self._samples.consensus(index, self._model.run.consensus)[0]
        # Seen from the crop, the whole cube starts at minus the crop's start.
        in_crop = paste(consensus, -target.start, self._model.settings.crop_vox)
        in_input = resize_map(in_crop.astype(np.float32), target.mask.shape) > 0
        classifier = PooledLogit(network, target.mask)
        rows = measure_maps(classifier, inputs, maps, in_input, seed=0)
        is_mask_an_input = self._task.num_inputs() > self._task.num_image_channels()
        return [row for row in rows if not is_mask_an_input or row["test"] in _TESTS_WITHOUT_MASK]

    def _on_cube(self, maps: HeatMaps, start: IntArray) -> HeatMaps:
        """Return a crop's maps (z, y, x) at `start` in the whole cube, with zeros around them."""
        shape_vox = self._samples.shape_vox
        crop_vox = self._model.settings.crop_vox
        return {
            method: paste(resize_map(heat_map, crop_vox), start, shape_vox)
            for method, heat_map in maps.items()
        }


def write_maps(
    path: Path,
    results: Sequence[Explanation],
    model: TrainedModel,
    samples: SampleSet,
    config: ExplanationConfig,
) -> None:
    """Write all nodules' heat maps to one file, for the methods that the network supports."""
    run = model.run
    methods = []
    for method in config.methods:
        if all(method in result.trained for result in results):
            methods.append(method)
        else:
            LOG.info("%s: not supported by %s", METHOD_LABELS[method], run.experiment.name)

    def stack(maps_by_nodule: list[HeatMaps]) -> FloatArray:
        """Return the maps as one array: (nodule, method, z, y, x)."""
        nested = [[maps[method] for method in methods] for maps in maps_by_nodule]
        return np.reshape(nested, (len(results), len(methods), *samples.shape_vox))

    attributes = ExplanationAttributes(
        experiment=run.experiment.name,
        fold=run.fold,
        seed=run.seed,
        data_kind=samples.data_kind,
        methods=methods,
        made_by=current_provenance(),
    )
    with atomic_file(path) as temporary:
        write_explanations(
            temporary,
            attributes,
            sample_id=[result.sample_id for result in results],
            trained=stack([result.trained for result in results]),
            randomised=stack([result.randomised for result in results]),
        )
