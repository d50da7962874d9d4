"""Score a run's heat maps on its held-out images, as `quorum evaluate` does on new ones."""

from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np
import pandas as pd
import torch
from torch import nn

from quorum.core.arrays import FloatArray, IntArray
from quorum.core.tables import Row
from quorum.data.samples.shards import SampleSet
from quorum.inference.class_windows import window_starts
from quorum.inference.heat_map_scores import reference_structures, score_heat_map, scored_maps
from quorum.inference.heat_maps import join_windows, window_weights
from quorum.learning.networks.dinov2_probe.model import LesionProbe
from quorum.learning.tasks.classification.calibration import ClassificationCalibration
from quorum.learning.tasks.classification.feature_files import open_features
from quorum.learning.tasks.classification.task import ClassificationTask
from quorum.learning.training.devices import CPU, choose_device
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.store import StreamedStore
from quorum.results.prediction.describing import describe_classifier
from quorum.results.prediction.explanations.heat_maps import classifier_map

# Each takes a pass of the network, unless its patches are stored.
_MAX_IMAGES_PER_RUN = 500


class HeldOutMaps:
    """A classifier of whole images, with the samples whose masks its maps are compared with.

    Args:
        model: The run.
        task: Its task, after `select`.
        samples: Opened with their consensus.
        features: For a linear probe, the file of extract_features.
    """

    def __init__(
        self,
        model: TrainedModel,
        task: ClassificationTask,
        samples: SampleSet,
        features: Path | None,
    ) -> None:
        self._model = model
        self._task = task
        self._samples = samples
        self._description = describe_classifier([model])
        self._features = features if self._description.has_lesion_maps else None
        self._device = CPU if self._features else choose_device()

    def score(self, class_scores: pd.DataFrame) -> list[Row]:
        """Return `score_heat_map` for the samples in a run's rows of `classifier_scores`."""
        structures = self._samples.legend.structures
        references = reference_structures(self._description, structures)
        if not references:
            return []
        numbers = {structure.name: number for number, structure in enumerate(structures)}
        network = self._model.load_network(self._device)
        rows: list[Row] = []
        for sample_id, own in class_scores.groupby("sample_id", sort=False):
            if len(rows) >= _MAX_IMAGES_PER_RUN * len(references):
                break
            index = self._samples.index_of[str(sample_id)]
            if "is_sparse" in self._samples.columns and self._samples.columns["is_sparse"][index]:
                continue
            consensus = self._samples.consensus_map(index, self._model.run.consensus)
            explained = own["class"].iloc[int(np.argmax(own["probability"] + own["is_called"]))]
            true_classes = set(own.loc[own["is_true"], "class"])
            outputs = scored_maps(
                self._description,
                references,
                true_classes,
                self._model.run.classes.index(explained),
            )
            for name, output in outputs.items():
                parts = [consensus.mask(numbers[part]).to_array() for part in references[name]]
                mask = np.logical_or.reduce(parts)
                if mask.any() and (heat := self._heat(network, index, output)) is not None:
                    key = {"sample_id": sample_id, "patient_id": own["patient_id"].iloc[0]}
                    rows.append(key | {"map": name} | score_heat_map(heat, mask))
        return rows

    def _heat(self, network: nn.Module, index: int, output: int) -> FloatArray | None:
        """Return a sample's map (z, y, x), if the network has any."""
        size_vox = self._samples.size_vox[index].tolist()
        box = self._samples.columns["coverage_box"][index].tolist()
        crop_vox = self._model.settings.crop_vox
        starts = window_starts(size_vox, box, crop_vox)
        maps: Sequence[FloatArray]
        if self._features and isinstance(network, LesionProbe):
            with open_features(self._features) as file, torch.no_grad():
                patches = file.patches(self._samples.sample_id[index])
                maps = list(network.lesions.maps(patches.values, patches.field)[:, output].numpy())
        else:
            maps = list(self._window_maps(network, index, starts, output))
        return join_windows(maps, starts, crop_vox, size_vox) if maps else None

    def _window_maps(
        self, network: nn.Module, index: int, starts: IntArray, output: int
    ) -> Iterator[FloatArray]:
        task = self._task
        store = StreamedStore(
            self._samples, [index], arrays=task.arrays, columns=task.columns, device=self._device
        )
        weights = [1.0] * len(starts)
        if len(starts) > 1 and not self._description.has_lesion_maps:
            with torch.no_grad():
                logits = task.window_logits(network, store, 0, starts)
            calibration = self._model.calibration_as(ClassificationCalibration)
            class_weights = torch.tensor(calibration.class_weights)
            weights = window_weights(task.probabilities(logits, class_weights)[:, output])
        crops = (crop for batch in task.window_inputs(store, 0, starts) for crop in batch.split(1))
        for crop, weight in zip(crops, weights, strict=True):
            if (heat := classifier_map(network, crop, output)) is not None:
                yield weight * heat
