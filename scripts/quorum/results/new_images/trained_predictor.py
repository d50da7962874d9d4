"""The predictor of a study's own models, which needs torch."""

from collections.abc import Sequence

from quorum.core.errors import InputError
from quorum.inference.masks import DicomFormat
from quorum.inference.predictor import Predictor
from quorum.results.evaluation.ensemble_cards import make_card
from quorum.results.new_images.lesions import LesionPredictor
from quorum.results.prediction.ensembles import Ensemble, is_for_nodules, segments_cubes
from quorum.results.prediction.networks import (
    load_classifier,
    load_point_segmenter,
    load_segmenter,
)


def to_predictor(ensembles: Sequence[Ensemble]) -> Predictor:
    """Return the predictor of the ensembles of `load_ensembles`, which runs them in torch.

    Raises:
        InputError: If they are for nodules, or for cubes around other lesions.
    """
    if is_for_nodules(ensembles[0].models[0]):
        raise InputError(
            f"the model of {ensembles[0].name} is for nodules or other lesions in cubes (small "
            "crops around each lesion), which can't be used here",
            "a model that segments or classifies whole images",
            "apply this model with the command quorum predict instead",
        )
    by_kind = {ensemble.kind: ensemble for ensemble in ensembles}
    masks = by_kind.get("masks")
    classes = by_kind.get("classes")
    return Predictor(
        segmenter=load_segmenter(masks.models) if masks else None,
        classifier=load_classifier(classes.models) if classes else None,
        cards=tuple(make_card(ensemble) for ensemble in (masks, classes) if ensemble),
    )


def to_lesion_predictor(
    ensembles: Sequence[Ensemble], dicom: DicomFormat
) -> LesionPredictor | None:
    """Return the predictor of a single ensemble that segments cubes; None for any others."""
    ensemble, *others = ensembles
    if others or not segments_cubes(ensemble.models[0]):
        return None
    return LesionPredictor(load_point_segmenter(ensemble.models), make_card(ensemble), dicom)
