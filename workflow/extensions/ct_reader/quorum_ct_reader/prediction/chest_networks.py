"""Ensembles as networks of the CT reader, and how well their runs agree on its findings."""

import copy
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple, Self

import numpy as np

from quorum.chest.positions import position_in_scan
from quorum.core.arrays import Array, FloatArray
from quorum.images.geometry import Geometry
from quorum.inference.description import ModelDescription, clinical_constants
from quorum.inference.networks import Networks, require_finite
from quorum.inference.point_postprocessing import PointRule, joint_rule
from quorum.inference.point_segmenting import dice_between_runs
from quorum.learning.training.model_files import TrainedModel
from quorum.results.prediction.ensembles import (
    segments_cubes,
)
from quorum.results.prediction.graphs.point_segmenter import PointGraph
from quorum.results.prediction.networks import load_networks
from quorum.results.prediction.quality import f1_between_runs
from quorum_ct_reader.candidates.masses import find_masses
from quorum_ct_reader.candidates.nodules import find_nodules
from quorum_ct_reader.findings import Finding
from quorum_ct_reader.graphs.chest_reader import ScreeningGraph, model_metadata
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


class ChestRun(NamedTuple):
    """A run on the device that it runs on."""

    path: Path
    model: TrainedModel
    metadata: Metadata
    description: ModelDescription
    networks: Networks

    @staticmethod
    def of(path: Path, model: TrainedModel) -> ChestRun:
        """Return the run of a model that was read from a file."""
        metadata = model_metadata(model)
        if segments_cubes(model):
            # That graph averages over the flips by itself.
            metadata = metadata.replace(flips=[[]])
            return ChestRun(path, model, metadata, *load_networks(PointGraph, [model]))
        return ChestRun(path, model, metadata, *load_networks(ScreeningGraph, [model]))


class EnsembleNetwork[MetadataT: Metadata](Network[MetadataT]):
    """The runs' mean output, at their mean threshold, computed by PyTorch.

    Segmenters are post-processed by their `joint_rule`.

    Args:
        runs: Those of one experiment.
        kind: The class of their metadata.
        clinical: The scan's `clinical_columns`.
    """

    def __init__(
        self, runs: Sequence[ChestRun], kind: type[MetadataT], clinical: Mapping[str, Array]
    ) -> None:
        self.runs = runs
        self.clinical = clinical
        self.path = runs[0].path
        self._settings = runs[0].model.settings
        self._position_zyx: FloatArray = np.empty(0)
        each = [run.metadata for run in runs]
        joint = each[0].to_dict()
        if rules := [metadata for metadata in each if isinstance(metadata, PointRule)]:
            joint |= joint_rule(rules).to_dict()
        if detectors := [metadata for metadata in each if isinstance(metadata, DetectionMetadata)]:
            joint["min_probability"] = float(np.mean([run.min_probability for run in detectors]))
        self._metadata = kind.parse(joint, origin=str(self.path))

    def at(self, crop: Geometry, scan: Geometry) -> Self:
        """Return the network with a crop's position, if that is one of its inputs."""
        placed = copy.copy(self)
        if self._settings.inputs == "position":
            placed._position_zyx = position_in_scan(crop, scan)[0]
        return placed

    def run(self, image: Array) -> FloatArray:
        """Return the mean of the runs' outputs for one image (channel, z, y, x)."""
        return self._run_flipped(image, ())

    def predict(self, image: Array) -> FloatArray:
        """Return the mean over runs and flips, after the CRF if there is one."""
        output = super().predict(image)
        if not isinstance(self.metadata, PointRule):
            return output
        inputs = np.interp(image[0], self._settings.first_window, (-1, 1))
        return self.metadata.refine(output[0], inputs)

    def _run_flipped(self, image: Array, axes: tuple[int, ...]) -> FloatArray:
        flipped = np.flip(image, axes)
        position_zyx = self._position_zyx.copy()
        if position_zyx.size:
            position_zyx[list(axes)] *= -1
        outputs = []
        for run in self.runs:
            constants = [*position_zyx, *clinical_constants(self.clinical, run.description)]
            added = [np.full(flipped[:1].shape, value) for value in constants]
            inputs = np.concatenate([flipped[:1], *added, flipped[1:]], dtype=np.float32)
            (output,) = run.networks.predict(inputs[None])
            outputs.append(run.networks.backend.to_numpy(output)[0])
        mean: FloatArray = np.mean(outputs, axis=0)
        require_finite(mean)
        return mean


def chest_models(
    runs: Mapping[str, Sequence[ChestRun]],
    pretrained: ScreeningModels,
    clinical: Mapping[str, Array],
) -> ScreeningModels:
    """Return the runs' ensembles for a scan with these `clinical_columns`.

    If none of them finds lesions, or none segments them, the pretrained models do that.
    """

    def join[MetadataT: Metadata](
        kind: str, metadata: type[MetadataT]
    ) -> Network[MetadataT] | None:
        return EnsembleNetwork(runs[kind], metadata, clinical) if kind in runs else None

    # A detector is shown with what it finds by itself.
    other_masses = None if "boxes" in runs else pretrained.masses
    return ScreeningModels(
        segmentation=join("masks", SegmentationMetadata) or pretrained.segmentation,
        rating=join("ratings", RatingMetadata),
        detection=join("boxes", DetectionMetadata) or pretrained.detection,
        masses=join("masses", MassMetadata) or other_masses,
    )


def several_runs[MetadataT: Metadata](
    network: Network[MetadataT] | None,
) -> Sequence[Network[MetadataT]]:
    """Return the runs of an ensemble; none if there aren't two to compare."""
    if isinstance(network, EnsembleNetwork) and len(network.runs) > 1:
        kind = type(network.metadata)
        return [EnsembleNetwork([run], kind, network.clinical) for run in network.runs]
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
