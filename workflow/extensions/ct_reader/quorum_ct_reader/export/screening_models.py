"""Export trained models for the CT reader: one ONNX file for each role."""

from pathlib import Path

from quorum.inference.onnx_file import ModelMetadata
from quorum.learning.training.model_files import TrainedModel
from quorum.results.export.chest_models import ChestExporter, require_suitable
from quorum.results.export.onnx import Tuning, export_error, write_onnx
from quorum.results.prediction.describing import describe_runs
from quorum.results.prediction.ensembles import needs_crf
from quorum_ct_reader.export.sliced_detector import declare_equal_shapes, slice_detectors
from quorum_ct_reader.graphs.chest_reader import ScreeningGraph, metadata_class, model_metadata


def export_screening_model(model: TrainedModel, folder: Path) -> Path:
    """Write a model as `<role>.onnx` in a folder, checked against PyTorch; return that path.

    Raises:
        InputError: If the model can't read scans, needs a CRF, or can't be expressed in ONNX.
    """
    name = model.run.experiment.name
    require_suitable(model)
    if needs_crf(model):
        raise export_error(
            name, "its masks are refined by a conditional random field (CRF), which ONNX can't hold"
        )
    graph = ScreeningGraph(model, describe_runs([model.run]))
    metadata = ModelMetadata(graph.role, model_metadata(model).to_dict(), card=None)
    path = folder / f"{graph.role}.onnx"
    tuning = Tuning(slice_detectors, declare_equal_shapes)
    return write_onnx(name, graph, graph.example_images(), metadata, path, tuning=tuning)


EXPORTER = ChestExporter(lambda model: metadata_class(model).role, export_screening_model)
"""How the package's commands reach this module."""
