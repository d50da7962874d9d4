"""Classify new images with an ensemble, and write heat maps."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple, TypeAlias

import numpy as np
from markupsafe import Markup
from PIL import Image

from quorum.core.arrays import BoolArray, FloatArray, IntArray, paste
from quorum.core.errors import Dropped, InputError, check_name
from quorum.core.files import safe_file_name
from quorum.core.tables import Row
from quorum.folders.settings import SETTINGS_FILE
from quorum.images.burned_in_text import cover_text
from quorum.images.image_files import write_raster_image, write_volume
from quorum.images.mask import Mask
from quorum.inference.class_windows import WindowPooling, window_starts
from quorum.inference.description import ClassifierDescription
from quorum.inference.image_result import Contours, ImageResult, Outputs
from quorum.inference.networks import Networks, require_finite
from quorum.inference.page import draw_contours
from quorum.inference.preparation import NewImage
from quorum.inference.results import Prediction
from quorum.pages.pictures import display_levels

Threshold: TypeAlias = float | Mapping[str, float]
"""The probability from which a class is predicted: the only output's, or some outputs' by name."""

HOT_REGION = "heat map, at half of its maximum"
"""The name of a classifier's contour on the page."""

_MAX_OPACITY = 0.6
_MIN_PROBABILITY = 1e-30


class ClassifierEnsemble(NamedTuple):
    """An ensemble that classifies whole images, in windows if they are larger than its crop."""

    model: ClassifierDescription
    networks: Networks
    user_thresholds: Mapping[str, float] = {}
    """By class. They take the place of the model's own."""

    @property
    def own_thresholds(self) -> FloatArray:
        """The runs' mean threshold for each output."""
        thresholds: FloatArray = np.mean(self.model.thresholds, axis=0)
        return thresholds

    @property
    def pooling(self) -> WindowPooling:
        """How the windows of a large image decide its classes."""
        model = self.model
        return WindowPooling(
            model.classes, model.negative_class, model.is_exclusive, model.legend.positive_class
        )

    def with_threshold(self, threshold: Threshold) -> "ClassifierEnsemble":
        """Return the classifier with other thresholds.

        Raises:
            InputError: If one isn't from 0 to 1, or it is unclear which output it is for, or there
                are several for classes that exclude each other.
        """
        classes = self.model.classes
        fix = f"write it as --threshold '{classes[-1]}=0.3', or in Python {{'{classes[-1]}': 0.3}}"
        if not isinstance(threshold, Mapping):
            if len(classes) > 1:
                what = (
                    f"the model has several classes, but the threshold {threshold} names no class "
                    "to which it applies"
                )
                raise InputError(what, f"a threshold for one of {', '.join(classes)}", fix)
            threshold = {classes[0]: threshold}
        for name, value in threshold.items():
            check_name(name, classes, "threshold's class", fix)
            if not 0 <= value <= 1:
                raise InputError(
                    f"the classifier's decision threshold is {value}",
                    "a probability from 0 to 1",
                    fix,
                )
        if self.model.is_exclusive and len(threshold) > 1:
            raise InputError(
                f"you gave a threshold for each of {', '.join(threshold)}, but these classes "
                "exclude each other: the model assigns each image to only one class",
                "a threshold for only one of them",
                "pass --threshold only once, for the class that you want to detect",
            )
        return self._replace(user_thresholds=dict(threshold))

    def decide(self, probabilities: FloatArray, own_thresholds: FloatArray) -> BoolArray:
        """Return `predict_classes`, where each of `user_thresholds` alone decides on its class."""
        decided = probabilities.copy()
        for name, threshold in self.user_thresholds.items():
            output = self.model.classes.index(name)
            decided[:, output] = np.where(probabilities[:, output] >= threshold, np.inf, -np.inf)
        return predict_classes(decided, own_thresholds, self.model.is_exclusive)


class ClassifiedImage(ImageResult):
    """A new image with an ensemble's classes.

    Args:
        classifier: It is applied at once.
        image: Prepared for it.
        constants: The values of the channels after the image's, such as `clinical_constants`.

    Attributes:
        names: All classes. Of two exclusive ones, the negative class comes first.
        probabilities: The runs' mean for each, (class,).
        is_predicted: Which of them are predicted, (class,).

    Raises:
        InputError: If a network's output isn't a probability.
        Dropped: If its windows contradict each other, and no class is known to be the worse one.
    """

    def __init__(
        self, classifier: ClassifierEnsemble, image: NewImage, constants: Sequence[float]
    ) -> None:
        self.image = image
        self._model = model = classifier.model
        self._networks = classifier.networks
        self._constants = constants
        box = image.prepared.covered_box
        corners = [*(side.start for side in box), *(side.stop for side in box)]
        self._starts = window_starts(image.prepared.shape_vox, corners, model.crop_vox)
        by_run_and_window = np.stack([self._predict(start) for start in self._starts], axis=1)
        self._by_window = by_run_and_window.mean(0)
        if classifier.pooling.is_undecidable(self._by_window):
            raise Dropped("parts disagree", _describe_disagreement(model, len(self._starts)))
        by_run = np.array([classifier.pooling.pool(windows) for windows in by_run_and_window])

        mean = by_run.mean(0)
        is_predicted = classifier.decide(mean[None], classifier.own_thresholds)[0]
        predicted_by_run = classifier.decide(by_run, np.array(model.thresholds))
        self._agreement = share_of_runs_agreeing(predicted_by_run, is_predicted)
        # The most probable of the predicted outputs, or else of all.
        self._explained = int(np.argmax(mean + is_predicted))

        self.names = model.classes
        own_thresholds = zip(model.classes, classifier.own_thresholds.tolist(), strict=True)
        self._thresholds = {} if model.is_exclusive else dict(own_thresholds)
        self._thresholds |= classifier.user_thresholds
        if model.negative_class:
            self.names = (model.negative_class, *model.classes)
            by_run = np.hstack([1 - by_run, by_run])
            is_predicted = np.append(~is_predicted, is_predicted)
            self._thresholds[model.negative_class] = 1 - self._thresholds[model.classes[0]]
        self._by_run = by_run
        self.probabilities: FloatArray = by_run.mean(0)
        self.is_predicted: BoolArray = is_predicted

    @property
    def predicted(self) -> list[str]:
        """The predicted classes."""
        return [self.names[index] for index in np.flatnonzero(self.is_predicted)]

    @property
    def warnings(self) -> Sequence[str]:
        """Those of the image."""
        return self.image.warnings

    def write(self, folder: Path, name: str, outputs: Outputs) -> list[Prediction]:
        """Write a heat map, if one is wanted, and return the classes."""
        return [self.explain(folder) if outputs.heat_maps else self.summarize()]

    def draw(self, contours: Contours, all_names: Sequence[str]) -> list[Markup]:
        """Return the image's planes with the contours."""
        return draw_contours(self.image.case, self.image.original, contours, all_names)

    def summarize(self) -> Prediction:
        """Return the classes as rows and in words."""
        name = self._model.classes[self._explained]
        index = self.names.index(name)
        evidence = f"probability of {name} {self.probabilities[index]:.2f}"
        if name in self._thresholds:
            evidence += f" (threshold {self._thresholds[name]:.2f})"
        if len(self._starts) > 1:
            evidence += f", from {len(self._starts)} windows that cover the image"
        prediction = ", ".join(self.predicted) or "none of the labels"
        if self._agreement is not None:
            num_runs = self._model.num_runs
            prediction += f"; {self._agreement * num_runs:.0f} of {num_runs} runs agree"
        rows = list(map(self._row, range(len(self.names))))
        return Prediction(
            "classified_images",
            rows,
            self._agreement,
            [prediction, evidence],
            {},
            probabilities=self.probabilities.tolist(),
        )

    def explain(self, folder: Path) -> Prediction:
        """Write a heat map into `heat_maps` in a folder, and return `summarize` with it."""
        summary = self.summarize()
        heat = self._heat_map()
        if heat is None:
            return summary._replace(remarks=[*summary.remarks, "the network gives no heat map"])
        name = self._model.classes[self._explained]
        _write_heat_map(folder / "heat_maps", self.image, heat, name)
        return summary._replace(
            remarks=[*summary.remarks, f"heat map for {name}{'' if heat.any() else ': empty'}"],
            contours={HOT_REGION: lambda: Mask.of(heat >= 0.5)},
        )

    def _crop(self, start: IntArray) -> FloatArray:
        return self.image.prepared.crop(start.tolist(), self._model.crop_vox, self._constants)

    def _predict(self, start: IntArray) -> FloatArray:
        """Return one window's probabilities (run, output)."""
        outputs = self._networks.predict(self._crop(start)[None])
        by_run = np.concatenate(list(map(self._networks.backend.to_numpy, outputs)), dtype=float)
        require_finite(by_run)
        return by_run

    def _row(self, index: int) -> Row:
        threshold = self._thresholds.get(self.names[index])
        return {
            "image": self.image.case.name,
            "class": self.names[index],
            "probability": round(float(self.probabilities[index]), 4),
            "is_called": bool(self.is_predicted[index]),
            "threshold": None if threshold is None else round(threshold, 4),
            "lowest_probability": round(float(self._by_run[:, index].min()), 4),
            "highest_probability": round(float(self._by_run[:, index].max()), 4),
            "share_seen": 1.0,
            "num_windows": len(self._starts),
        }

    def _heat_map(self) -> FloatArray | None:
        """Return the runs' mean map (z, y, x) on the image's own grid, divided by its maximum.

        Each window's map counts with the window's probability, and the highest is kept.
        """
        crop_vox = self._model.crop_vox
        probabilities = self._by_window[:, self._explained].clip(min=_MIN_PROBABILITY)
        weights = probabilities / probabilities.max()
        prepared = np.zeros(self.image.prepared.shape_vox, np.float32)
        for start, weight in zip(self._starts, weights.tolist(), strict=True):
            coarse = self._networks.heat_map(self._crop(start), self._explained)
            if coarse is None:
                return None
            sides = zip(crop_vox, coarse.shape, strict=True)
            nearest = [np.arange(side) * coarse_side // side for side, coarse_side in sides]
            in_crop = weight * coarse[np.ix_(*nearest)]
            region = prepared[*map(slice, start.clip(min=0), start + crop_vox)]
            np.maximum(region, paste(in_crop, start.clip(max=0), region.shape), out=region)
        heat = self.image.to_original_grid(prepared)
        return heat / (float(heat.max()) or 1)


def parse_thresholds(flags: Sequence[str]) -> Threshold | None:
    """Return the values of the flag --threshold: one such as `0.3`, or some such as `mass=0.3`.

    Raises:
        InputError: If one is no number, or a class has two.
    """
    expected = "one number such as 0.3, or one for each class such as malignant=0.3"
    error = InputError(
        f"--threshold is {', '.join(flags)}, which can't be understood",
        expected,
        "write it as --threshold 0.3, or as --threshold malignant=0.3 with the name of your class",
    )
    pairs = (flag.rpartition("=") for flag in flags)
    try:
        by_name = {name.strip(): float(number) for name, _, number in pairs}
    except ValueError:
        raise error from None
    if len(by_name) < len(flags) or ("" in by_name and len(flags) > 1):
        raise error
    return by_name.get("", by_name or None)


def predict_classes(
    probabilities: FloatArray, thresholds: FloatArray, is_exclusive: bool
) -> BoolArray:
    """Return which outputs are predicted, for probabilities (n, output).

    Of exclusive classes, that is the most probable one, whatever the thresholds.
    """
    if not is_exclusive:
        return probabilities >= thresholds
    is_predicted: BoolArray = np.arange(probabilities.shape[1]) == probabilities.argmax(1)[:, None]
    return is_predicted


def share_of_runs_agreeing(predicted_by_run: BoolArray, is_predicted: BoolArray) -> float | None:
    """Return the share of runs whose classes (run, class) are the ensemble's; None for one run."""
    agrees = (predicted_by_run == is_predicted).all(axis=1)
    return round(float(agrees.mean()), 3) if len(agrees) > 1 else None


def _describe_disagreement(model: ClassifierDescription, num_windows: int) -> str:
    remedy = "or, if one class means healthy, call it `normal` and train again"
    if model.negative_class:
        remedy = (
            "or, if a class counts wherever it is found, name it in the training folder's "
            f"{SETTINGS_FILE}, as in `positive_class: {model.classes[0]}`, and train again"
        )
    return (
        f"the image is larger than the classifier's crop, its {num_windows} windows get different "
        "classes, and the classes' names don't show which is the disease; crop the image to the "
        f"part that you mean {remedy}"
    )


def _write_heat_map(folder: Path, image: NewImage, heat: FloatArray, class_name: str) -> None:
    """Write a volume's map as NIfTI, and a 2D image's in colour on top of it, without its text."""
    # It is slow to import, and only heat maps need it.
    import matplotlib as mpl

    folder.mkdir(exist_ok=True)
    name = safe_file_name(f"{image.case.name}_{class_name}")
    if image.suffix != ".png":
        write_volume(folder / f"{name}.nii.gz", heat, image.original.geometry, "heat map")
        return
    levels = display_levels(cover_text(np.nan_to_num(image.original.values)))[0]
    colours = mpl.colormaps["inferno"](heat[0], bytes=True)[..., :3]
    opacity = _MAX_OPACITY * heat[0, ..., None]
    blended = (1 - opacity) * levels + opacity * colours
    write_raster_image(folder / f"{name}.png", Image.fromarray(blended.round().astype(np.uint8)))
