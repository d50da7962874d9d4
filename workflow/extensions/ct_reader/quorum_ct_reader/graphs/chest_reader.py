"""A model of nodules as a graph that takes raw values such as HU, and its metadata."""

from collections.abc import Sequence

import torch
from torch import Tensor

from quorum.core.yaml_files import Block
from quorum.inference.description import ModelDescription
from quorum.learning.networks.local_detector import LocalDetectorConfig
from quorum.learning.tasks.detection.calibration import DetectionCalibration
from quorum.learning.tasks.rating.calibration import RatingCalibration
from quorum.learning.tasks.segmentation.calibration import NoduleCalibration
from quorum.learning.tasks.segmentation.nodules import flip_sets, to_probability
from quorum.learning.training.augmentation import normalize
from quorum.learning.training.devices import CPU
from quorum.learning.training.model_files import TrainedModel
from quorum.results.export.chest_models import (
    SEARCHING_TASKS,
)
from quorum.results.prediction.describing import describe_runs
from quorum.results.prediction.graphs import GRAPHS, RunGraph
from quorum_ct_reader.models.metadata import (
    DetectionMetadata,
    MassMetadata,
    Metadata,
    RatingMetadata,
    SegmentationMetadata,
)
from quorum_ct_reader.tasks.masses.segmentation import predict_masses, side_divisor

NUM_PHASES = 16
"""Into how many phases the exported `sliced_detector` divides the slices, before any stride."""


class ChestDescription(ModelDescription):
    """An ensemble that finds or rates nodules."""

    runs: tuple[Block, ...]
    """The `Metadata` of each run."""


def metadata_class(model: TrainedModel) -> type[Metadata]:
    """Return the class of a model's metadata, which names its role."""
    match model.settings.task.family:
        case "detection":
            return DetectionMetadata
        case "masses":
            return MassMetadata
        case "rating":
            return RatingMetadata
    return SegmentationMetadata


@GRAPHS.register
class ScreeningGraph(RunGraph[ChestDescription]):
    """A model's network with its pre- and post-processing."""

    def __init__(
        self, model: TrainedModel, ensemble: ModelDescription, device: torch.device = CPU
    ) -> None:
        super().__init__(model, ensemble, device)
        self.role = metadata_class(model).role
        self.model = model

    @staticmethod
    def describe(models: Sequence[TrainedModel]) -> ChestDescription:
        """Return what the runs expect of an image, and each one's metadata."""
        runs = tuple(model_metadata(model).to_dict() for model in models)
        return ChestDescription(**dict(describe_runs([model.run for model in models])), runs=runs)

    def forward(self, image: Tensor) -> Tensor:
        """Return probabilities, as the class of the model's metadata describes them.

        `image` is (1, channels, z, y, x), with raw values such as HU. Any position and clinical
        data follow. For a rating model, the last is the nodule's mask, as 0 and 1.
        """
        image = self.with_encoded_clinical(image)
        if self.role == "masses":
            return predict_masses(self.network, image, self.model.settings.first_window)
        # In ONNX, taking the only channel would copy the whole scan.
        intensities = image[:, :1] if image.shape[1] > 1 else image
        inputs = normalize(intensities.clone(), self.model.settings.intensity_window)
        num_before_mask = image.shape[1] - 1 if self.role == "rating" else image.shape[1]
        if num_before_mask > 1:
            inputs = torch.cat([inputs, image[:, 1:num_before_mask]], 1)
        if self.role == "rating":
            signed_mask = image[:, -1:] * 2 - 1  # -1 and 1, the range of the normalized image
            inputs = torch.cat([inputs, signed_mask], 1)
        logits: Tensor = self.network(inputs)
        match self.role:
            case "rating":
                return logits.sigmoid()
            case "detection":
                scaling = self.model.calibration_as(DetectionCalibration)
                return (scaling.slope * logits + scaling.intercept).sigmoid()
            case _:
                temperature = self.model.calibration_as(NoduleCalibration).temperature
                return to_probability(logits, temperature)

    def example_images(self) -> list[Tensor]:
        """Return inputs of noise: to trace the graph, and to check it, at a new size if it may."""
        settings = self.model.settings
        shapes = [settings.crop_vox, settings.crop_vox]
        if settings.task.family in SEARCHING_TASKS:
            divisors = _shape_divisors(self.model)
            pairs = zip(settings.crop_vox, divisors, strict=True)
            z, y, x = (side + -side % divisor for side, divisor in pairs)
            shapes = [(z, y, x), (z + divisors[0], y + divisors[1], x + 2 * divisors[2])]

        generator = torch.Generator().manual_seed(0)
        images = []
        for shape in shapes:
            image = torch.empty(1, 1, *shape).uniform_(*settings.first_window, generator=generator)
            if settings.task.family == "rating":
                mask = image > image.mean()
                image = torch.cat([image, mask.float()], 1)
            images.append(image)
        return images


def _shape_divisors(model: TrainedModel) -> tuple[int, int, int]:
    network = model.settings.network
    divisor = network.crop_divisors()[0]
    if model.settings.task.family == "masses":
        divisor = side_divisor(model.settings)
    if isinstance(network, LocalDetectorConfig):
        return NUM_PHASES, divisor, divisor
    return divisor, divisor, divisor


def model_metadata(model: TrainedModel) -> Metadata:
    """Return how to apply a model's `ScreeningGraph`."""
    run = model.run
    kind = metadata_class(model)
    fields: dict[str, object] = {
        "experiment": run.experiment.name,
        "fold": run.fold,
        "is_final": run.fold == run.num_folds,
        "seed": run.seed,
        "data_kind": run.data_kind,
        "crop_vox": run.settings.crop_vox,
        "flips": [flip.nonzero()[:, 0].tolist() for flip in flip_sets(run.settings.flip_axes)],
        "spacing_mm": run.spacing_mm,
    }
    if kind is DetectionMetadata:
        fields["flips"] = [[]]
        fields["shape_divisors"] = _shape_divisors(model)
        fields["output_stride"] = run.settings.network.output_stride
        fields["context_vox"] = run.settings.network.context_vox
        fields["min_probability"] = model.calibration_as(DetectionCalibration).min_probability
    elif kind is MassMetadata:
        fields["flips"] = [[]]  # the graph itself averages over mirror images
        fields["shape_divisors"] = _shape_divisors(model)
    elif kind is RatingMetadata:
        fields["known_nodules"] = model.calibration_as(RatingCalibration).known.fully_rated()
    else:
        fields |= _postprocessing_fields(model)
    return kind.parse(fields, origin=f"the model of {run.experiment.name}")


def _postprocessing_fields(model: TrainedModel) -> dict[str, object]:
    """Return the threshold, post-processing and flips that were chosen on the validation fold."""
    operating_point = model.calibration_as(NoduleCalibration).operating_point()
    fields: dict[str, object] = {
        "threshold": operating_point.threshold,
        "postprocess": operating_point.postprocess,
    }
    if not operating_point.is_flipped:
        fields["flips"] = [[]]  # one pass, with no axis reversed
    return fields
