"""Open a model for new images. torch is imported only if the model needs it."""

import logging
import os
import warnings
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from quorum.core.entry_points import load_object
from quorum.core.errors import InputError
from quorum.core.logs import collecting_warnings
from quorum.inference.inferers import INFERERS, EnsembleInferer, WholeImageInferer
from quorum.inference.inferers.segmenter import SegmenterInferer
from quorum.inference.onnx_file import ENSEMBLE_SUFFIX, OnnxFile, OnnxNetworks
from quorum.inference.predictor import Predictor

if TYPE_CHECKING:
    from quorum.results.prediction.ensembles import Ensemble


def load_predictor(*models: str | os.PathLike[str], threads: int = 0) -> Predictor:
    """Open a model of whole images, such as a segmenter or a classifier, to apply it in Python.

    Examples:
        >>> predictor = quorum.load_predictor("heart.onnx")
        >>> result = predictor.predict("patient7.nii.gz")
        >>> result.names
        ('cavity', 'myocardium')
        >>> result.labels.shape, result.probabilities.shape
        ((10, 32, 32), (2, 10, 32, 32))
        >>> paths = result.write("predictions", "patient7")

    Args:
        *models: A file of `quorum export onnx`, which needs no torch and may come from anyone. Or
            a study's results, an experiment's folder in its train_model, or model.pt files. They
            may hold one ensemble that segments, and one that classifies.
        threads: Number of threads of ONNX Runtime; 0 for one per core.

    Raises:
        InputError: If a file is damaged or unsafe, or the model is ambiguous or for nodules.
    """
    try:
        # A study's baselines are skipped silently: the cards say which models were taken.
        with collecting_warnings():
            files, ensembles = _read_models(list(map(Path, models)))
    except ModuleNotFoundError as error:
        raise InputError(
            f"predicting with the models in a results folder needs the package {error.name}, "
            "which is not installed",
            "a model that was exported as an .onnx file, or an installation of Quorum with the "
            "packages for training (its extra `train`)",
            "run quorum export onnx on the machine where the model was trained, and use the "
            "exported file here",
        ) from error
    predictor = open_predictor(files, ensembles, threads)
    _require_whole_images(predictor)
    return predictor


def load_any_predictor(locations: Sequence[Path], threads: int) -> Predictor:
    """Open models of any kind, as `quorum predict` does. Those for nodules go to the CT reader.

    Raises:
        InputError: If no model can be applied.
    """
    return open_any_predictor(*find_models(locations, threads), threads)


def open_any_predictor(
    files: Sequence[Path], ensembles: Sequence[Ensemble], threads: int
) -> Predictor:
    """Return `load_any_predictor` for the models of `find_models`."""
    if ensembles and ensembles[0].reads_chest_cts:
        return Predictor([load_object("chest_ct_inferer")(ensembles, threads)], files)
    return open_predictor(files, ensembles, threads)


def find_models(locations: Sequence[Path], threads: int) -> tuple[list[Path], list[Ensemble]]:
    """Return the files of a command's models and, unless these are exported, their ensembles.

    Raises:
        InputError: As `exported_files` and `load_ensembles` do.
    """
    # pydicom remarks on harmless faults, such as a long ID. `catch_warnings` isn't thread-safe.
    warnings.filterwarnings("ignore", category=UserWarning, module="pydicom")
    logging.getLogger("pydicom").propagate = False  # it also logs each of these remarks
    files, ensembles = _read_models(locations)
    if ensembles:
        import torch

        torch.set_num_threads(threads)
    return files, ensembles


def open_predictor(files: Sequence[Path], ensembles: Sequence[Ensemble], threads: int) -> Predictor:
    """Return the predictor of the models of `find_models`: for whole images, or at points.

    Raises:
        InputError: If they are for neither, can't be combined, or a file is damaged or unsafe.
    """
    if ensembles:
        from quorum.results.new_images.trained_predictor import trained_inferers

        inferers = trained_inferers(ensembles)
    else:
        inferers = [_exported_inferer(OnnxFile(path, threads)) for path in files]
    if len(set(map(type, inferers))) < len(inferers):
        raise InputError(
            f"too many models of one kind were given: {', '.join(path.name for path in files)}",
            "at most one model that segments, and one that classifies",
            "list only the ONNX files that you want to apply after --models",
        )
    # The first one's result draws the image, and its lesions.
    inferers.sort(key=lambda inferer: not isinstance(inferer, SegmenterInferer))
    predictor = Predictor(inferers, files)
    if len(inferers) > 1:
        _require_whole_images(predictor)
    return predictor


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


def _read_models(locations: Sequence[Path]) -> tuple[list[Path], list[Ensemble]]:
    if files := exported_files(locations):
        return files, []
    from quorum.results.prediction.ensembles import load_ensembles

    ensembles = load_ensembles(locations)
    return [path for ensemble in ensembles for path in ensemble.files], ensembles


def _exported_inferer(file: OnnxFile) -> EnsembleInferer[Any, Any]:
    name, _, card = file.metadata
    if card is None or name not in INFERERS.modules():
        raise InputError(
            f"the model {file.path} is of the kind {name!r:.40}, which can't be applied here",
            "the exported file of a task that quorum predict knows",
            "for a model of nodules, pass the results folder of its training instead, or use "
            "quorum read. For the task of an extension, name its folder in QUORUM_EXTENSIONS",
        )
    inferer = INFERERS.get(name)
    model = file.describe(inferer.description)
    return inferer(model, OnnxNetworks(file, model), card)


def _require_whole_images(predictor: Predictor) -> None:
    for inferer in predictor.inferers:
        if not isinstance(inferer, WholeImageInferer):
            raise InputError(
                f"the model {inferer.models[0].name} is for nodules or other lesions in cubes "
                "(small crops around given points), so it can't be applied in this way",
                "a model of whole images",
                "apply this model alone, with `quorum predict --points points.csv`, where the CSV "
                "lists a point inside each lesion",
            )
