"""Apply the ensembles that segment or classify whole images."""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.arrays import Array
from quorum.core.logs import LOG
from quorum.folders.cases import Case
from quorum.inference.preparation import read_new_image
from quorum.results.prediction.new_images.classes import EnsembleClassifier
from quorum.results.prediction.new_images.clinical import clinical_columns
from quorum.results.prediction.new_images.ensembles import Ensemble
from quorum.results.prediction.new_images.masks import DicomFormat, EnsembleSegmenter
from quorum.results.prediction.new_images.page import draw_contours
from quorum.results.prediction.new_images.results import CasePredictions


class WholeImagePredictor:
    """A segmenter, a classifier, or both."""

    def __init__(self, ensembles: Sequence[Ensemble], dicom: DicomFormat) -> None:
        self._ensembles = ensembles
        self._predictors = [_load_predictor(ensemble, dicom) for ensemble in ensembles]
        self.contour_names = [name for one in self._predictors for name in one.contour_names]

    def predict(self, case: Case, root: Path, folder: Path) -> CasePredictions:
        """Apply each ensemble to an image of `list_images`, and write its files into a folder.

        Raises:
            Dropped: If it doesn't suit one of them. Then nothing is written.
        """
        images = [read_new_image(case, root, ensemble.run) for ensemble in self._ensembles]
        clinical: dict[str, Array] = {}
        for ensemble in self._ensembles:
            clinical |= clinical_columns(case, [model.run for model in ensemble.models])
        predictions = [
            predictor.predict(image, clinical, folder)
            for predictor, image in zip(self._predictors, images, strict=True)
        ]
        contours = {name: mask for one in predictions for name, mask in one.contours.items()}
        shown = images[0]
        return CasePredictions(
            predictions,
            lambda: draw_contours(shown.case, shown.original, contours, self.contour_names),
        )


def _load_predictor(
    ensemble: Ensemble, dicom: DicomFormat
) -> EnsembleClassifier | EnsembleSegmenter:
    if not ensemble.run.legend.channels:
        LOG.warning(
            "warning: if %s was trained on resized or filtered images, treat yours the same way",
            ensemble.name,
        )
    if ensemble.kind == "classes":
        return EnsembleClassifier(ensemble)
    return EnsembleSegmenter(ensemble, dicom)
