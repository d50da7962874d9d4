"""Merge a classifier's classes, for a folder that doesn't tell them apart."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from quorum.cases.data_set import StatedDataSet
from quorum.cases.settings import SETTINGS_FILE
from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError, check_name
from quorum.core.facts import joined
from quorum.inference.description import ClassifierDescription
from quorum.inference.diagnostic_measures import ALL_CLASSES
from quorum.inference.inferers.classifier import ClassifierInferer
from quorum.inference.networks import Networks
from quorum.inference.predictor import Predictor
from quorum.names.classes import find_disease, positive_last
from quorum.names.labels import match_names

_FIX = (
    f"correct `merged_classes` in the test folder's {SETTINGS_FILE}; for example, "
    "`merged_classes: {other: [normal, benign]}` scores the model's classes normal and benign "
    "together as other"
)


def with_merged_classes(predictor: Predictor, folder: StatedDataSet) -> Predictor:
    """Return a predictor that adds the probabilities of each of a folder's `merged_classes`.

    The most probable of the remaining classes is predicted. Of two, that is a threshold of 0.5.

    Raises:
        InputError: If the model lacks one of the classes, they don't exclude each other, or only
            one would remain.
    """
    groups = folder.settings.merged_classes
    if not (groups and predictor.classifier):
        return predictor
    model = predictor.classifier.model
    new_names = _new_names(model, groups)
    # Unless the names show otherwise, a merged class is the negative one, as `other` is.
    classes = sorted(dict.fromkeys(new_names), key=lambda name: name not in groups)
    negative_class = None
    if len(classes) == 2:
        named = folder.legend.positive_class or ""
        positive = match_names([named], classes).get(named) or find_disease(*classes)
        negative_class, *classes = positive_last(classes, positive)
    merged = model.replace(
        classes=classes,
        negative_class=negative_class,
        is_exclusive=negative_class is None,
        thresholds=[[0.5] * len(classes)] * model.num_runs,
        withheld_maps={name: auroc for name in classes for auroc in model.withheld_maps.values()},
    )
    membership = np.array([[new == name for name in classes] for new in new_names], float)
    networks = _SummingNetworks(predictor.classifier.networks, membership)

    card = predictor.classifier.card
    comparable = [score for score in card.held_out if score.of not in (ALL_CLASSES, *groups)]
    card = card.replace(held_out=comparable)
    return predictor.with_inferer(ClassifierInferer(merged, networks, card))


@dataclass(frozen=True)
class _SummingNetworks(Networks):
    networks: Networks
    membership: FloatArray
    """1 where an output of the networks is part of a new one: (old, new)."""

    def predict(self, crops: FloatArray) -> Iterator[FloatArray]:
        for output in self.networks.predict(crops):
            yield (self.networks.backend.to_numpy(output) @ self.membership).clip(max=1)

    def predict_with_maps(self, crop: FloatArray) -> tuple[FloatArray, FloatArray]:
        by_run, maps = self.networks.predict_with_maps(crop)
        # Classes that exclude each other share one lesion map.
        return (by_run @ self.membership).clip(max=1), maps[: self.membership.shape[1]]

    def heat_map(self, crop: FloatArray, output: int) -> None:
        return None


def _new_names(model: ClassifierDescription, groups: Mapping[str, Sequence[str]]) -> list[str]:
    """Return the class that each of a model's outputs becomes a part of."""
    if not model.is_exclusive:
        raise InputError(
            "the model's classes can't be merged, because the probabilities of "
            f"{joined(model.classes)} can't be added",
            "a model of three or more classes that exclude each other",
            f"remove the line `merged_classes` from the file {SETTINGS_FILE} in the test folder",
        )
    group_of: dict[str, str] = {}
    for group, members in groups.items():
        for member in members:
            check_name(member, model.classes, "model's class", _FIX)
            if group_of.setdefault(member, group) != group:
                what = (
                    f"the model's class {member} is part of both {group_of[member]} and {group} "
                    "in the setting `merged_classes`"
                )
                raise InputError(
                    what, "each of the model's classes in at most one merged class", _FIX
                )
    new_names = [group_of.get(name, name) for name in model.classes]
    if len(set(new_names)) == 1:
        what = f"all of the model's classes are merged into {new_names[0]}"
        raise InputError(what, "at least two classes to tell apart", _FIX)
    return new_names
