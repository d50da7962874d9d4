"""Apply exported or trained ensembles of any kind to many images, as `quorum predict` does."""

from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from quorum.core.entry_points import load_object
from quorum.core.errors import DropReason, InputError
from quorum.core.logs import LOG
from quorum.folders.cases import FolderCase
from quorum.inference.batch import Batch, ReadCase
from quorum.inference.classes import HOT_REGION, Threshold
from quorum.inference.description import ModelDescription, SegmenterDescription
from quorum.inference.page import ReviewPage, ShownEnsemble
from quorum.inference.predictor import Outputs, Predictor
from quorum.inference.records import current_recipe
from quorum.inference.results import CaseResult
from quorum.inference.scale import Scale
from quorum.results.new_images.lesions import LesionPredictor
from quorum.results.new_images.predictors import (
    find_models,
    open_predictor,
)

if TYPE_CHECKING:
    from quorum.results.prediction.ensembles import Ensemble


class LoadedModels(NamedTuple):
    """Ensembles for whole images, nodules or cubes, ready for a `Batch`."""

    read: ReadCase
    models: Sequence[ModelDescription]
    shown: Sequence[ShownEnsemble]
    contour_names: Sequence[str]
    files: Sequence[Path]

    def predict(
        self,
        cases: Sequence[FolderCase],
        root: Path,
        out_folder: Path,
        max_pictured: int,
        *,
        adds: bool = False,
    ) -> tuple[list[CaseResult], dict[str, DropReason]]:
        """Write the files, tables and page of some cases. Call it within a step or a command.

        Args:
            cases: Those of `list_images`, with their clinical data if the models need any.
            root: The folder that the files of their series are relative to.
            out_folder: The folder to fill.
            max_pictured: Maximum number of images that the page shows.
            adds: Whether to keep the folder's earlier predictions.

        Returns:
            All results in the folder, the least confident first, and why some cases are excluded.

        Raises:
            InputError: If no case suits the models, or the folder can't be written.
        """
        page = ReviewPage(self.shown, self.contour_names, max_pictured)
        excluded = self.batch(cases, root).predict(page, out_folder, adds=adds)
        return page.cases, excluded

    def batch(self, cases: Sequence[FolderCase], root: Path) -> Batch:
        """Return what predicts some cases, and resumes only with the same models and options."""
        return Batch(cases, root, self.read, current_recipe(self.models, self.files))


def load_for_many_images(
    locations: Sequence[Path],
    outputs: Outputs,
    threads: int,
    *,
    keep_all: bool = False,
    scale: Scale = "auto",
    threshold: Threshold | None = None,
) -> LoadedModels:
    """Open the models that `quorum predict` is given. torch is imported only if they need it.

    Args:
        locations: Exported files, or those of `load_ensembles`.
        outputs: Which files to write.
        threads: Number of threads.
        keep_all: As in `Predictor.with_options`.
        scale: Likewise.
        threshold: Likewise.

    Raises:
        InputError: If no model can be applied, or none gives one of the outputs.
    """
    files, ensembles = find_models(locations, threads)
    if ensembles and ensembles[0].reads_chest_cts:
        refuse_options(keep_all=keep_all, scale=scale, threshold=threshold)
        return _for_chest_cts(ensembles, files, outputs, threads)
    predictor = open_predictor(files, ensembles, threads, outputs.dicom)
    if isinstance(predictor, LesionPredictor):
        refuse_options(keep_all=keep_all, scale=scale, threshold=threshold)
        return _for_points(predictor, files, outputs)
    predictor = predictor.with_options(keep_all=keep_all, scale=scale, threshold=threshold)
    return for_whole_images(predictor, files, outputs)


def for_whole_images(predictor: Predictor, files: Sequence[Path], outputs: Outputs) -> LoadedModels:
    """Return a predictor, which was read from some files, ready for a `Batch`.

    Raises:
        InputError: If it doesn't give one of the outputs.
    """
    segmenter, classifier = predictor.segmenter, predictor.classifier
    _require_models_for(outputs, bool(segmenter and segmenter.model.has_masks), bool(classifier))
    if outputs.heat_maps and classifier and not classifier.networks.has_heat_maps:
        raise InputError(
            "this classifier's heat maps need gradients, which can't be computed from an exported "
            "ONNX file",
            "the original PyTorch model, and PyTorch to be installed",
            "pass the results folder of the training as --models instead of the .onnx file, or "
            "remove --heat-maps",
        )
    shown = []
    for model, card in zip(predictor.models, predictor.cards, strict=True):
        kind = "masks" if isinstance(model, SegmenterDescription) else "classes"
        shown.append(
            ShownEnsemble(
                model.name,
                card.title,
                "objects" if kind == "masks" and model.legend.object_kind else kind,
                model.num_runs,
                card.ranking,
                model.describe_scale(),
            )
        )
        if not model.legend.channels:
            LOG.warning(
                "warning: if the model %s was trained on images that had been resized or "
                "filtered beforehand, resize or filter your images in the same way first, or its "
                "predictions may be poor",
                model.name,
            )
    contour_names = [*predictor.contour_names, *([HOT_REGION] if outputs.heat_maps else [])]
    read = partial(predictor.read_case, outputs=outputs)
    return LoadedModels(read, predictor.models, shown, contour_names, files)


def refuse_options(
    *, keep_all: bool = False, scale: Scale = "auto", threshold: Threshold | None = None
) -> None:
    """Raise an `InputError` if an option is set that models of nodules or cubes don't have."""
    if keep_all or scale != "auto" or threshold is not None:
        raise InputError(
            "--keep-all, --scale or --threshold was given, but the models are for nodules or "
            "other lesions in small crops (cubes), where these flags don't apply",
            "these flags only with a model of whole images",
            "remove those flags from your command",
        )


def _for_chest_cts(
    ensembles: "Sequence[Ensemble]", files: Sequence[Path], outputs: Outputs, threads: int
) -> LoadedModels:
    from quorum.results.evaluation.ensemble_cards import make_card

    has_classifier = any(ensemble.kind == "classes" for ensemble in ensembles)
    _require_models_for(outputs, has_segmenter=False, has_classifier=has_classifier)
    predictor = load_object("chest_ct_predictor")(ensembles, outputs, threads)
    shown = [
        ShownEnsemble(
            ensemble.name,
            ensemble.models[0].settings.network.display_name(),
            ensemble.kind,
            len(ensemble.models),
            make_card(ensemble).ranking,
            is_for_nodules=True,
        )
        for ensemble in ensembles
    ]
    return LoadedModels(
        predictor.read_case, predictor.models, shown, predictor.contour_names, files
    )


def _for_points(
    predictor: LesionPredictor, files: Sequence[Path], outputs: Outputs
) -> LoadedModels:
    _require_models_for(outputs, has_segmenter=False, has_classifier=False)
    model, card = predictor.model, predictor.cards[0]
    shown = ShownEnsemble(
        model.name, card.title, "masks", model.num_runs, card.ranking, needs_points=True
    )
    return LoadedModels(predictor.read_case, [model], [shown], predictor.contour_names, files)


def _require_models_for(outputs: Outputs, has_segmenter: bool, has_classifier: bool) -> None:
    if outputs.probabilities and not has_segmenter:
        raise InputError(
            "--probabilities was given, but no model segments whole images",
            "a segmentation model of whole images in --models, since this flag saves a "
            "probability map for each image",
            "remove --probabilities (the probabilities of classes and boxes are always written "
            "to the tables)",
        )
    if outputs.heat_maps and not has_classifier:
        raise InputError(
            "--heat-maps was given, but no model classifies images",
            "a classifier among the models, since heat maps explain a predicted class",
            "remove --heat-maps",
        )
