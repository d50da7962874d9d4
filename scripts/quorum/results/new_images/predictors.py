"""Open a model for new images. torch is imported only if the model needs it."""

import logging
import os
import warnings
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from quorum.core.errors import InputError
from quorum.core.logs import collecting_warnings
from quorum.inference.masks import DicomFormat
from quorum.inference.onnx_file import ENSEMBLE_SUFFIX, OnnxNetworks, onnx_predictor
from quorum.inference.point_segmenting import PointSegmenter
from quorum.inference.predictor import Predictor
from quorum.results.new_images.lesions import LesionPredictor

if TYPE_CHECKING:
    from quorum.results.prediction.ensembles import Ensemble


def load_predictor(*models: str | os.PathLike[str], threads: int = 0) -> Predictor:
    """Open a model that segments or classifies whole images, to apply it in Python.

    Example:
        >>> predictor = quorum.load_predictor("heart.onnx")  # doctest: +SKIP
        >>> result = predictor.predict("patient7.nii.gz")  # doctest: +SKIP
        >>> result.labels, result.probabilities, result.warnings  # doctest: +SKIP

    Args:
        *models: A file of `quorum export onnx`, which needs no torch and may come from anyone. Or
            a study's results, an experiment's folder in its train_model, or model.pt files. They
            may hold one ensemble that segments, and one that classifies.
        threads: Number of threads of ONNX Runtime; 0 for one per core.

    Raises:
        InputError: If a file is damaged or unsafe, or the model is ambiguous or for nodules.
    """
    locations = list(map(Path, models))
    if files := exported_files(locations):
        return onnx_predictor([OnnxNetworks(path, threads) for path in files])
    try:
        from quorum.results.new_images.trained_predictor import to_predictor
        from quorum.results.prediction.ensembles import load_ensembles
    except ModuleNotFoundError as error:
        raise InputError(
            f"predicting with the models in a results folder needs the package {error.name}, "
            "which is not installed",
            "a model that was exported as an .onnx file, or an installation of Quorum with the "
            "packages for training (its extra `train`)",
            "run quorum export onnx on the machine where the model was trained, and use the "
            "exported file here",
        ) from error
    # A study's baselines are skipped silently: the cards say which models were taken.
    with collecting_warnings():
        return to_predictor(load_ensembles(locations))


def find_models(locations: Sequence[Path], threads: int) -> tuple[list[Path], "list[Ensemble]"]:
    """Return the files of a command's models and, unless these are exported, their ensembles.

    Raises:
        InputError: As `exported_files` and `load_ensembles` do.
    """
    # pydicom remarks on harmless faults, such as a long ID. `catch_warnings` isn't thread-safe.
    warnings.filterwarnings("ignore", category=UserWarning, module="pydicom")
    logging.getLogger("pydicom").propagate = False  # it also logs each of these remarks
    if files := exported_files(locations):
        return files, []
    import torch

    from quorum.results.prediction.ensembles import load_ensembles

    torch.set_num_threads(threads)
    ensembles = load_ensembles(locations)
    return [path for ensemble in ensembles for path in ensemble.files], ensembles


def open_predictor(
    files: Sequence[Path], ensembles: "Sequence[Ensemble]", threads: int, dicom: DicomFormat
) -> Predictor | LesionPredictor:
    """Return what applies the models of `find_models`: to whole images, or at points.

    Raises:
        InputError: If they are for neither, or a file is damaged or unsafe.
    """
    if ensembles:
        from quorum.results.new_images.trained_predictor import to_lesion_predictor, to_predictor

        return to_lesion_predictor(ensembles, dicom) or to_predictor(ensembles)
    first, *others = (OnnxNetworks(path, threads) for path in files)
    if (model := first.metadata.point_segmenter) and not others:
        return LesionPredictor(PointSegmenter(model, first), first.metadata.card, dicom)
    return onnx_predictor([first, *others])


def exported_files(locations: Sequence[Path]) -> list[Path]:
    """Return the ONNX files that some paths name; none if they name models of torch.

    A folder without a model.pt stands for the exported ensembles in it.

    Raises:
        InputError: If a path doesn't exist, or they name both kinds.
    """
    expected = "an .onnx file that `quorum export onnx` wrote, or the results folder of a training"
    if not locations:
        raise InputError(
            "no model is named to predict with",
            expected,
            "give its path, as in --models results/studies/my_folder",
        )
    by_location = []
    for location in locations:
        if not location.exists():
            raise InputError(
                f"the model {location} doesn't exist",
                expected,
                "correct the path that you gave for the model",
            )
        if location.is_dir() and not any(location.rglob("model.pt")):
            by_location.append(sorted(location.glob(f"*{ENSEMBLE_SUFFIX}")))
        else:
            by_location.append([location] if location.suffix.lower() == ".onnx" else [])
    if any(by_location) and not all(by_location):
        raise InputError(
            "only some of the models are exported ONNX files, and the others are results folders "
            "or model.pt files",
            expected,
            "give either exported files or results folders, but not both",
        )
    return [file for files in by_location for file in files]
