"""Ensembles as networks of the CT reader, and how well their runs agree on its findings."""

import itertools
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TypeVar

import numpy as np
from scipy.optimize import linear_sum_assignment
from scipy.spatial.distance import cdist

from quorum.core.arrays import Array, FloatArray
from quorum.prediction.new_images.ensembles import Kind
from quorum.prediction.quality import dice_between_runs
from quorum.screening.candidates.masses import find_masses
from quorum.screening.candidates.nodules import find_nodules
from quorum.screening.findings import Finding
from quorum.screening.masks.segmenter import RegionSegmenter
from quorum.screening.models.loading import Models, load_models
from quorum.screening.models.metadata import (
    DetectionMetadata,
    MassMetadata,
    Metadata,
    RatingMetadata,
    SegmentationMetadata,
)
from quorum.screening.models.network import Network
from quorum.screening.points import Point
from quorum.screening.reading import ScanReading

_Metadata = TypeVar("_Metadata", bound=Metadata)

# ASSUME: two runs mean the same lesion if their marks are within 1 cm, as two peaks do (choice).
_SAME_LESION_MM = 10


class EnsembleNetwork(Network[_Metadata]):
    """The runs' mean output, at their mean threshold. Flips and post-processing are the first's."""

    def __init__(self, members: Sequence[Network[_Metadata]]) -> None:
        self.members = members
        self.path = members[0].path
        fields = [member.metadata.to_dict() for member in members]
        thresholds = {
            name: float(np.mean([own[name] for own in fields]))
            for name in ("threshold", "min_probability")
            if name in fields[0]
        }
        self.metadata = members[0].metadata.replace(**thresholds)

    def run(self, image: Array) -> FloatArray:
        """Return the mean of the runs' outputs for one image (channel, z, y, x)."""
        mean: FloatArray = np.mean([member.run(image) for member in self.members], axis=0)
        return mean


def load_chest_models(files: Mapping[Kind, Sequence[Path]], threads: int) -> Models:
    """Return the ensembles of the runs' ONNX files.

    If none of them finds lesions, or none segments them, the pretrained models do that.
    """

    def load(kind: Kind, metadata: type[_Metadata]) -> Network[_Metadata] | None:
        members = [Network(path, metadata, threads) for path in files.get(kind, ())]
        return EnsembleNetwork(members) if members else None

    pretrained = load_models(threads=threads)
    # A detector is shown with what it finds by itself.
    other_masses = None if "boxes" in files else pretrained.masses
    return Models(
        segmentation=load("masks", SegmentationMetadata) or pretrained.segmentation,
        rating=load("ratings", RatingMetadata),
        detection=load("boxes", DetectionMetadata) or pretrained.detection,
        masses=load("masses", MassMetadata) or other_masses,
    )


def several_runs(network: Network[_Metadata] | None) -> Sequence[Network[_Metadata]]:
    """Return the runs of an ensemble; none if there aren't two to compare."""
    if isinstance(network, EnsembleNetwork) and len(network.members) > 1:
        return network.members
    return ()


def mask_agreement(reading: ScanReading, finding: Finding) -> float | None:
    """Return the Dice between the runs' masks of a finding; None if its mask isn't theirs."""
    if finding.segmentation is None or finding.is_indeterminate:
        return None
    regions = (segmented.prediction.region for segmented in reading.regions)
    region = next(region for region in regions if region.name == finding.region)
    segmenters = map(RegionSegmenter, several_runs(reading.models.segmentation))
    return dice_between_runs(
        [one.predict(reading.scan, region, reading.lungs).mask for one in segmenters]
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


def f1_between_runs(marks_by_run: Sequence[Sequence[Point]]) -> float:
    """Return the mean F1 of all pairs of runs' marks. Two runs without a mark agree fully."""
    scores = []
    for first, second in itertools.combinations(marks_by_run, 2):
        distances_mm = cdist(np.reshape(first, (-1, 3)), np.reshape(second, (-1, 3)))
        is_near = distances_mm <= _SAME_LESION_MM
        num_matched = is_near[linear_sum_assignment(is_near, maximize=True)].sum()
        num_marks = len(first) + len(second)
        scores.append(2 * num_matched / num_marks if num_marks else 1)
    return round(float(np.mean(scores)), 3)
