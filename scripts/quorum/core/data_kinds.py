"""The kinds of images, and the label that each puts on its results.

A data set gives its samples a `data_kind`, and models and tables inherit it. Code that shows or
judges results asks `label_of`, and doesn't need to know the data set.
"""

from dataclasses import dataclass
from typing import Literal, TypeAlias, get_args

from quorum.core.errors import InputError

DataKind: TypeAlias = Literal["phantom", "pasted", "cut_out", "scan"]
"""Simulated; real nodules pasted into other lungs; cut out around annotations; a real image."""
DATA_KINDS: tuple[DataKind, ...] = get_args(DataKind)


@dataclass(frozen=True)
class DataLabel:
    """What results must say of their images. For real, whole images, that is nothing."""

    is_simulated: bool = False
    tag: str = ""
    """Stamped on every table and picture."""
    prefix: str = ""
    """The start of every label and description in exported masks."""
    warning: str = ""
    """The first sentence of every card and summary."""
    caveat: str = ""
    """A sentence for a study's limitations."""
    no_claim_reason: str = ""
    """Why the results allow no conclusion."""
    patient_noun: str = ""
    """What to say instead of "patient"."""


DATA_LABELS = {
    "phantom": DataLabel(
        is_simulated=True,
        tag="PHANTOM DATA",
        prefix="PHANTOM ",
        warning="PHANTOM DATA: simulated images; no number here is about patients.",
        caveat="The images are phantoms: the numbers test the software, not a method.",
        no_claim_reason="phantom images say nothing about patients",
        patient_noun="phantom",
    ),
    "cut_out": DataLabel(
        caveat="Cut-out volumes give part of the answer away, so the scores are optimistic.",
        no_claim_reason=(
            "images cut out around the readers' annotations give part of the answer away"
        ),
    ),
    "pasted": DataLabel(
        tag="PASTED NODULES",
        no_claim_reason="pasted nodules are easier to find than nodules where they grew",
    ),
}


def label_of(data_kind: str | None) -> DataLabel:
    """Return the label of a kind of images."""
    return DATA_LABELS.get(data_kind or "", DataLabel())


def prefix_in(description: str) -> str:
    """Return the `DataLabel.prefix` that a description starts with; "" if there is none."""
    prefixes = (label.prefix for label in DATA_LABELS.values() if label.prefix)
    return next(filter(description.startswith, prefixes), "")


def check_model_suits(model: str, trained_on: str, data_kind: str, fix: str) -> None:
    """Check that a model may be applied to a kind of images.

    Phantoms have the shapes of real nodules, so their weights have seen held-out patients.

    Raises:
        InputError: If one kind is simulated and the other is real.
    """
    if label_of(trained_on).is_simulated != label_of(data_kind).is_simulated:
        raise InputError(
            f"{model} was trained on {trained_on} data, but the images that it should be applied "
            f"to are {data_kind} data",
            "a model and images that are both simulated (phantoms), or both real",
            fix,
        )
