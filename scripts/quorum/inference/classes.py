"""Classify new images with an ensemble, and write heat maps."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

import numpy as np
from markupsafe import Markup

from quorum.cases.planes import Outline, draw_planes
from quorum.cases.settings import SETTINGS_FILE
from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.core.errors import Dropped, InputError, check_name
from quorum.core.tables import Row
from quorum.images.legend import Legend, Structure
from quorum.images.shareable import shareable
from quorum.inference.class_thresholds import Threshold, predict_classes
from quorum.inference.class_windows import WindowPooling, window_starts
from quorum.inference.description import ClassifierDescription
from quorum.inference.heat_maps import (
    HOT_REGION,
    hot_region,
    join_windows,
    mapped_outputs,
    top_of_scale,
    window_weights,
    write_heat_map,
)
from quorum.inference.image_result import Contours, ImageResult, Outputs
from quorum.inference.networks import Networks, require_finite
from quorum.inference.page import draw_contours
from quorum.inference.preparation import NewImage
from quorum.inference.results import Prediction
from quorum.names.classes import healthy_classes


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

    def with_threshold(self, threshold: Threshold) -> ClassifierEnsemble:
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

    def classify(self, image: NewImage, constants: Sequence[float]) -> ClassifiedImage:
        """Apply the networks to the windows that cover an image.

        Args:
            image: Prepared for them.
            constants: The values of the channels after the image's, such as `clinical_constants`.

        Raises:
            InputError: If a network's output isn't a probability.
            Dropped: If the windows contradict each other, and no class is known to be the worse.
        """
        model, prepared = self.model, image.prepared
        box = prepared.covered_box
        corners = [*(side.start for side in box), *(side.stop for side in box)]
        starts = window_starts(prepared.shape_vox, corners, model.crop_vox)
        crops = (prepared.crop(start, model.crop_vox, constants) for start in starts.tolist())
        by_window, lesion_maps = zip(*map(self._predict, crops), strict=True)
        windows = WindowOutputs(starts, constants, np.stack(by_window, axis=1), lesion_maps)
        if self.pooling.is_undecidable(windows.probabilities.mean(0)):
            raise Dropped("parts disagree", _describe_disagreement(model, len(starts)))
        return ClassifiedImage(self, image, windows)

    def decide(self, probabilities: FloatArray, own_thresholds: FloatArray) -> BoolArray:
        """Return `predict_classes`, where each of `user_thresholds` alone decides on its class."""
        decided = probabilities.copy()
        for name, threshold in self.user_thresholds.items():
            output = self.model.classes.index(name)
            decided[:, output] = np.where(probabilities[:, output] >= threshold, np.inf, -np.inf)
        return predict_classes(decided, own_thresholds, self.model.is_exclusive)

    def _predict(self, crop: FloatArray) -> tuple[FloatArray, FloatArray]:
        """Return one window's probabilities (run, output), and its lesion maps, if any."""
        if self.model.has_lesion_maps:
            by_run, maps = self.networks.predict_with_maps(crop)
        else:
            outputs = map(self.networks.backend.to_numpy, self.networks.predict(crop[None]))
            by_run, maps = np.concatenate(list(outputs)), np.empty(0)
        require_finite(by_run)
        return by_run.astype(float), maps


class WindowOutputs(NamedTuple):
    """What a classifier's networks saw of an image, and what they gave."""

    starts: IntArray
    """The windows' first voxels: (window, 3)."""
    constants: Sequence[float]
    probabilities: FloatArray
    """(run, window, output)."""
    lesion_maps: Sequence[FloatArray]
    """Each window's (output, z, y, x); empty unless the model `has_lesion_maps`."""


class ClassifiedImage(ImageResult):
    """A new image with an ensemble's classes; see `ClassifierEnsemble.classify`.

    Attributes:
        names: All classes. Of two exclusive ones, the negative class comes first.
        probabilities: The runs' mean for each, (class,).
        is_predicted: Which of them are predicted, (class,).
        explained: The most probable of the predicted outputs, or else of all.
    """

    def __init__(
        self, classifier: ClassifierEnsemble, image: NewImage, windows: WindowOutputs
    ) -> None:
        self.image = image
        self._model = model = classifier.model
        self._networks = classifier.networks
        self._starts, self._constants, by_run_and_window, self._lesion_maps = windows
        self._shows_heat = False
        self._by_window = by_run_and_window.mean(0)
        by_run = np.array(list(map(classifier.pooling.pool, by_run_and_window)))

        mean = by_run.mean(0)
        is_predicted = classifier.decide(mean[None], classifier.own_thresholds)[0]
        predicted_by_run = classifier.decide(by_run, np.array(model.thresholds))
        self._agreement = share_of_runs_agreeing(predicted_by_run, is_predicted)
        self.explained = int(np.argmax(mean + is_predicted))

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
        """Write the heat maps, if they are wanted, and return the classes."""
        return [self._explain(folder) if outputs.heat_maps else self.summarize()]

    def draw(self, contours: Contours, all_names: Sequence[str]) -> list[Markup]:
        """Return the image's planes with the contours, and its heat map if that was written."""
        if self._shows_heat:
            outlines = [Outline(name, name, mask()) for name, mask in contours.items()]
            return self.draw_heat_map(self.explained, outlines)
        return draw_contours(self.image.case, self.image.original, contours, all_names)

    def summarize(self) -> Prediction:
        """Return the classes as rows and in words."""
        name = self._model.classes[self.explained]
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

    def heat_map(self, output: int) -> FloatArray | None:
        """Return the runs' mean map (z, y, x) on the image's own grid, if the network has any."""
        if output != self.explained:
            return self._compute_heat_map(output)
        return self._explained_map

    def draw_heat_map(self, output: int, outlines: Sequence[Outline]) -> list[Markup]:
        """Return the image's planes with an output's heat map, and some outlines."""
        heat = self.heat_map(output)
        shares = None if heat is None else heat / top_of_scale(self._model)
        names = tuple(Structure(outline.name) for outline in outlines)
        case = replace(self.image.case, legend=Legend(self.image.case.legend.channels, names))
        original = self.image.original
        return draw_planes(
            case, shareable(original.values), original.geometry, outlines, heat=shares
        )

    @cached_property
    def _explained_map(self) -> FloatArray | None:
        return self._compute_heat_map(self.explained)

    def _explain(self, folder: Path) -> Prediction:
        """Write the heat maps into `heat_maps` in a folder, and return `summarize` with them."""
        summary = self.summarize()
        model, heat = self._model, self._explained_map
        is_withheld = model.classes[self.explained] in model.withheld_maps
        if heat is None and not is_withheld:
            return summary._replace(remarks=[*summary.remarks, "the network gives no heat map"])
        for output in mapped_outputs(model, self.explained):
            if (values := self.heat_map(output)) is not None:
                name = model.classes[output]
                write_heat_map(folder / "heat_maps", self.image, values, name, top_of_scale(model))
        if heat is None:
            remark = "no heat map, because its detector has found nothing"
            return summary._replace(remarks=[*summary.remarks, remark])
        self._shows_heat = True
        remark = f"heat map for {model.classes[self.explained]}{'' if heat.any() else ': empty'}"
        if model.has_lesion_maps:
            subject = model.classes[self.explained] if model.has_findings else "lesions"
            remark = f"heat map of {subject}, with a peak of {heat.max():.1f}"
        # Every map has a peak, but a contour around it would suggest a lesion.
        is_healthy = set(self.predicted) <= set(healthy_classes(self.names))
        has_contour = not (model.has_lesion_maps and is_healthy)
        return summary._replace(
            remarks=[*summary.remarks, remark],
            contours={HOT_REGION: lambda: hot_region(heat)} if has_contour else {},
        )

    def _crop(self, start: IntArray) -> FloatArray:
        return self.image.prepared.crop(start.tolist(), self._model.crop_vox, self._constants)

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

    def _compute_heat_map(self, output: int) -> FloatArray | None:
        """Return `heat_map`. Except for lesion maps, each window counts with its probability."""
        if self._model.classes[output] in self._model.withheld_maps:
            return None
        if self._model.has_lesion_maps:
            maps = [of_window[output] for of_window in self._lesion_maps]
        else:
            maps = []
            weights = window_weights(self._by_window[:, output])
            for start, weight in zip(self._starts, weights, strict=True):
                coarse = self._networks.heat_map(self._crop(start), output)
                if coarse is None:
                    return None
                maps.append(weight * coarse)
        joined = join_windows(
            maps, self._starts, self._model.crop_vox, self.image.prepared.shape_vox
        )
        heat = self.image.to_original_grid(joined)
        return heat if self._model.has_lesion_maps else heat / (float(heat.max()) or 1)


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
