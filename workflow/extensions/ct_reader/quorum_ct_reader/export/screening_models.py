"""Export trained models for the CT reader.

Each becomes one ONNX file. Its graph takes raw values such as HU and includes the normalisation.
Its metadata say how to apply it; see `quorum_ct_reader.models.metadata`.
"""

import json
from pathlib import Path

import numpy as np
import onnx
import torch
from torch import Tensor, nn

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.core.files import atomic_file
from quorum.core.formats import READING_ONNX_FORMAT, VERSION_KEY
from quorum.inference.point_postprocessing import steps_of
from quorum.learning.networks.local_detector import LocalDetectorConfig
from quorum.learning.tasks.detection.calibration import DetectionCalibration
from quorum.learning.tasks.rating.calibration import RatingCalibration
from quorum.learning.tasks.segmentation.calibration import NoduleCalibration
from quorum.learning.tasks.segmentation.nodules import flip_sets, to_probability
from quorum.learning.training.augmentation import normalize
from quorum.learning.training.model_files import TrainedModel
from quorum.results.export.chest_models import (
    SEARCHING_TASKS,
    ChestExporter,
    export_error,
    require_suitable,
)
from quorum.results.export.onnx import trace_onnx
from quorum.results.prediction.ensembles import needs_crf
from quorum_ct_reader.export.sliced_detector import (
    NUM_PHASES,
    declare_equal_shapes,
    slice_detectors,
)
from quorum_ct_reader.models.metadata import (
    METADATA_KEY,
    DetectionMetadata,
    MassMetadata,
    Metadata,
    RatingMetadata,
    SegmentationMetadata,
)
from quorum_ct_reader.models.network import Network
from quorum_ct_reader.tasks.masses.segmentation import predict_masses, side_divisor

# Rounding changes an output by far less. A trace that has frozen a size or a branch, by far more.
_MAX_RELATIVE_ERROR = 0.01


def export_screening_model(model: TrainedModel, folder: Path) -> Path:
    """Write a model as `<role>.onnx` in a folder, and return that path.

    The file is run once, and compared with PyTorch.

    Raises:
        InputError: If the model can't read scans, needs a CRF, or can't be expressed in ONNX.
    """
    kind = metadata_class(model)
    require_suitable(model)
    if needs_crf(model):
        raise export_error(
            model,
            "its masks are refined by a conditional random field (CRF), which ONNX can't hold",
        )
    graph = ScreeningGraph(model).eval()
    traced_image, other_image = example_images(model)
    with torch.no_grad():
        expected = graph(other_image)[0].numpy()
    slice_detectors(graph)
    metadata = model_metadata(model)

    path = folder / f"{kind.role}.onnx"
    with atomic_file(path) as temporary:
        try:
            traced = trace_onnx(graph, traced_image, has_dynamic_size=kind.role in SEARCHING_TASKS)
        except RuntimeError as error:
            raise export_error(model, str(error).partition("\n")[0]) from error
        proto = onnx.load_from_string(traced)
        declare_equal_shapes(proto.graph)
        content = {VERSION_KEY: READING_ONNX_FORMAT.version} | metadata.to_dict()
        onnx.helper.set_model_props(proto, {METADATA_KEY: json.dumps(content)})
        temporary.write_bytes(proto.SerializeToString())

        try:
            output = Network(temporary, kind, threads=1).run(other_image[0].numpy())
        except InputError as error:
            raise export_error(model, error.what) from error
        if not _is_close(output, expected):
            raise export_error(model, "the exported ONNX network gives other results than PyTorch")
    return path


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


class ScreeningGraph(nn.Module):
    """A model's network with its pre- and post-processing, to be exported as one ONNX graph."""

    def __init__(self, model: TrainedModel) -> None:
        super().__init__()
        self.network = model.load_network()
        self.role = metadata_class(model).role
        self.model = model

    def forward(self, image: Tensor) -> Tensor:
        """Return probabilities, as the class of the model's metadata describes them.

        `image` is (1, channels, z, y, x), with raw values such as HU. Any channels of
        `append_channels` follow. For a rating model, the last is the nodule's mask, as 0 and 1.
        """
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


def example_images(model: TrainedModel) -> tuple[Tensor, Tensor]:
    """Return inputs of noise: to trace the graph, and to check it, at a new size if it may."""
    settings = model.settings
    shapes = [settings.crop_vox, settings.crop_vox]
    if settings.task.family in SEARCHING_TASKS:
        divisors = _shape_divisors(model)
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
    return images[0], images[1]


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
    steps = steps_of(operating_point.postprocess)
    fields: dict[str, object] = {
        "threshold": operating_point.threshold,
        "keeps_nearest_component": "component" in steps,
        "fills_holes": "holes" in steps,
    }
    if not operating_point.is_flipped:
        fields["flips"] = [[]]  # one pass, with no axis reversed
    return fields


def _is_close(output: FloatArray, expected: FloatArray) -> bool:
    if output.shape != expected.shape:
        return False
    # The sigmoid of ONNX Runtime has an absolute error, which counts in an almost empty map.
    tolerance = _MAX_RELATIVE_ERROR * np.abs(expected).mean() + np.finfo(np.float32).eps
    return bool(np.abs(output - expected).mean() <= tolerance)


EXPORTER = ChestExporter(
    role=lambda model: metadata_class(model).role,
    export=export_screening_model,
    graph=ScreeningGraph,
    example_images=example_images,
    metadata=model_metadata,
)
"""How the package's commands reach this module."""
