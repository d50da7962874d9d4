"""Ensembles as networks of the CT reader, and how well their runs agree on its findings."""

import copy
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple, Self, TypeVar

import numpy as np
import torch
from torch import nn

from quorum.chest.positions import position_in_scan
from quorum.core.arrays import Array, FloatArray
from quorum.core.errors import InputError
from quorum.images.geometry import Geometry
from quorum.inference.crf import crf_probability
from quorum.inference.point_postprocessing import joint_rule, steps_of
from quorum.inference.point_segmenting import dice_between_runs
from quorum.learning.training.added_inputs import encode_clinical
from quorum.learning.training.augmentation import normalize
from quorum.learning.training.devices import choose_device
from quorum.learning.training.model_files import TrainedModel
from quorum.results.prediction.describing import describe_point_segmenter
from quorum.results.prediction.ensembles import (
    Kind,
    segments_cubes,
)
from quorum.results.prediction.quality import f1_between_runs
from quorum_ct_reader.candidates.masses import find_masses
from quorum_ct_reader.candidates.nodules import find_nodules
from quorum_ct_reader.export.screening_models import ScreeningGraph, model_metadata
from quorum_ct_reader.findings import Finding
from quorum_ct_reader.masks.segmenter import RegionSegmenter
from quorum_ct_reader.models.loading import ScreeningModels
from quorum_ct_reader.models.metadata import (
    DetectionMetadata,
    MassMetadata,
    Metadata,
    RatingMetadata,
    SegmentationMetadata,
)
from quorum_ct_reader.models.network import Network
from quorum_ct_reader.reading import ScanReading

_Metadata = TypeVar("_Metadata", bound=Metadata)


class ChestRun(NamedTuple):
    """A run with its `ScreeningGraph`, on the device that it runs on."""

    path: Path
    model: TrainedModel
    graph: nn.Module
    metadata: Metadata

    @staticmethod
    def of(path: Path, model: TrainedModel) -> "ChestRun":
        """Return the run of a model that was read from a file."""
        graph = ScreeningGraph(model).to(choose_device())
        return ChestRun(path, model, graph, model_metadata(model))


class EnsembleNetwork(Network[_Metadata]):
    """The runs' mean output, at their mean threshold, computed by PyTorch.

    Each run has its own flips, and segmenters are post-processed by their `joint_rule`.

    Args:
        runs: Those of one experiment.
        kind: The class of their metadata.
        clinical: The scan's `clinical_columns`.
    """

    def __init__(
        self, runs: Sequence[ChestRun], kind: type[_Metadata], clinical: Mapping[str, Array]
    ) -> None:
        self.runs = runs
        self.clinical = clinical
        self.path = runs[0].path
        self._settings = runs[0].model.settings
        self._position_zyx: FloatArray | None = None
        fields = [run.metadata.to_dict() for run in runs]
        joint: dict[str, object] = {
            name: float(np.mean([run_fields[name] for run_fields in fields]))
            for name in ("threshold", "min_probability")
            if name in fields[0]
        }
        self._steps: list[str] = []
        if segments_cubes(runs[0].model):
            rules = describe_point_segmenter([run.model for run in runs]).rules
            self._steps = steps_of(joint_rule(rules).postprocess)
            joint["keeps_nearest_component"] = "component" in self._steps
            joint["fills_holes"] = "holes" in self._steps
        self.metadata = kind.parse(fields[0] | joint, origin=str(self.path))

    def at(self, crop: Geometry, scan: Geometry) -> Self:
        """Return the network with a crop's position, if that is one of its inputs."""
        placed = copy.copy(self)
        if self._settings.inputs == "position":
            placed._position_zyx = position_in_scan(crop, scan)[0]
        return placed

    def single_runs(self) -> list[Self]:
        """Return each run as a network of its own, at the same position."""
        singles = [type(self)([run], type(self.metadata), self.clinical) for run in self.runs]
        for single in singles:
            single._position_zyx = self._position_zyx
        return singles

    def run(self, image: Array) -> FloatArray:
        """Return the mean of the runs' outputs for one image (channel, z, y, x)."""
        return self._run_flipped(image, ())

    def predict(self, image: Array) -> FloatArray:
        """Return the mean over runs and flips, after the CRF if there is one."""
        by_run = [Network.predict(run, image) for run in self.single_runs()]
        output: FloatArray = np.mean(by_run, axis=0)
        if "crf" not in self._steps:
            return output
        inputs = normalize(
            torch.from_numpy(image[0].astype(np.float32)), self._settings.intensity_window
        )
        return crf_probability(output, inputs.numpy())

    @torch.inference_mode()
    def _run_flipped(self, image: Array, axes: tuple[int, ...]) -> FloatArray:
        flipped = torch.from_numpy(np.flip(image, axes).astype(np.float32))
        outputs = []
        for run in self.runs:
            constants = torch.tensor(self._added_inputs(run, axes))
            added = constants[:, None, None, None].expand(-1, *image.shape[1:])
            inputs = torch.cat([flipped[:1], added, flipped[1:]])
            device = next(run.graph.parameters()).device
            outputs.append(run.graph(inputs[None].to(device))[0].numpy(force=True))
        mean: FloatArray = np.mean(outputs, axis=0)
        if not np.isfinite(mean).all():
            raise InputError(
                f"the output of the model {self.path}, or of another model in its ensemble, isn't "
                "finite (it contains NaN or infinity)",
                "models whose training didn't diverge",
                "choose other models, or train these again with a lower optimizer.learning_rate",
            )
        return mean

    def _added_inputs(self, run: ChestRun, flipped_axes: tuple[int, ...]) -> list[float]:
        """Return the values of `append_channels`. A mirrored crop has a mirrored position."""
        values: list[float] = []
        if self._position_zyx is not None:
            position_zyx = self._position_zyx.copy()
            position_zyx[list(flipped_axes)] *= -1
            values += position_zyx.tolist()
        if encodings := run.model.run.clinical:
            values += encode_clinical(self.clinical, encodings)[0].tolist()
        return values


def chest_models(
    runs: Mapping[Kind, Sequence[ChestRun]],
    pretrained: ScreeningModels,
    clinical: Mapping[str, Array],
) -> ScreeningModels:
    """Return the runs' ensembles for a scan with these `clinical_columns`.

    If none of them finds lesions, or none segments them, the pretrained models do that.
    """

    def join(kind: Kind, metadata: type[_Metadata]) -> Network[_Metadata] | None:
        return EnsembleNetwork(runs[kind], metadata, clinical) if kind in runs else None

    # A detector is shown with what it finds by itself.
    other_masses = None if "boxes" in runs else pretrained.masses
    return ScreeningModels(
        segmentation=join("masks", SegmentationMetadata) or pretrained.segmentation,
        rating=join("ratings", RatingMetadata),
        detection=join("boxes", DetectionMetadata) or pretrained.detection,
        masses=join("masses", MassMetadata) or other_masses,
    )


def several_runs(network: Network[_Metadata] | None) -> Sequence[Network[_Metadata]]:
    """Return the runs of an ensemble; none if there aren't two to compare."""
    if isinstance(network, EnsembleNetwork) and len(network.runs) > 1:
        return network.single_runs()
    return ()


def mask_agreement(reading: ScanReading, finding: Finding) -> float | None:
    """Return the Dice between the runs' masks of a finding; None if its mask isn't theirs."""
    if finding.segmentation is None or finding.is_indeterminate:
        return None
    regions = (segmented.prediction.region for segmented in reading.regions)
    region = next(region for region in regions if region.name == finding.region)
    segmenters = map(RegionSegmenter, several_runs(reading.models.segmentation))
    return dice_between_runs(
        [segmenter.predict(reading.scan, region, reading.lungs).mask for segmenter in segmenters]
    )


def detection_agreements(reading: ScanReading) -> list[float]:
    """Return the `f1_between_runs` of the ensembles that searched a scan."""
    nodules = [
        [candidate.center_lps_mm for candidate in find_nodules(network, reading.scan)]
        for network in several_runs(reading.models.detection)
    ]
    masses = [
        [mass.center_lps_mm for mass in find_masses(network, reading.scan)]
        for network in several_runs(reading.models.masses)
    ]
    return [f1_between_runs(marks) for marks in (nodules, masses) if marks]
