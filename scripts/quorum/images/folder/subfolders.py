"""What the subfolders that images are sorted into stand for: a part, a patient or a class."""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import TypeAlias

from quorum.images.folder.cases import Case

Subfolder: TypeAlias = tuple[str, ...]
"""The names of the folders below the root, without those such as `images`."""

_PARTS = dict.fromkeys(("train", "training", "val", "valid", "validation"), "train")
_PARTS |= dict.fromkeys(("test", "testing"), "test")
# ASSUME: patients are called so or have long numbers, unlike classes such as grade2 (choice).
_PATIENT = re.compile(
    r"\d{3}|^(?:p|pat|patient|case|sub|subj|subject)[_ -]?\d|^sub-", re.IGNORECASE
)


@dataclass(frozen=True)
class Meaning:
    """What a subfolder says about the images in it."""

    name: str
    """What tells it from the other subfolders."""
    part: str | None = None
    patient: str | None = None
    category: str | None = None


def interpret_subfolders(subfolders: Collection[Subfolder]) -> dict[Subfolder, Meaning]:
    """Return the meaning of each subfolder. A name that all share says nothing."""
    shared = set.intersection(*map(set, subfolders)) if subfolders else set()
    own_names = {
        folder: [name for name in folder if name not in shared and name.lower() not in _PARTS]
        for folder in subfolders
    }
    levels = list(zip(*filter(None, own_names.values()), strict=False))
    of_patients = [k for k, names in enumerate(levels) if all(map(_PATIENT.search, names))]
    if len(levels) > 1 and 2 * len(set(levels[0])) > len(levels[0]):
        # Too many for classes: patients with their examinations.
        of_patients = [0]
    meanings = {}
    for folder, names in own_names.items():
        parts = [_PARTS[name.lower()] for name in folder if name.lower() in _PARTS]
        is_part_shared = any(published_part(name) and name in shared for name in folder)
        has_class = names and 0 not in of_patients
        meanings[folder] = Meaning(
            name="_".join(name for name in folder if name not in shared),
            # A test set is only one beside other images.
            part=parts[-1] if parts and not is_part_shared else None,
            patient=names[of_patients[0]] if names and of_patients else None,
            category=names[0] if has_class else None,
        )
    return meanings


def published_part(name: str) -> str | None:
    """Return `train` or `test` if a name is a spelling of one. A validation set is trained on."""
    return _PARTS.get(name.lower())


def part_in_name(name: str) -> str | None:
    """Return the part of a split that a folder's name has as a word, as test_images does."""
    words = re.findall("[a-z]+", name.lower())
    return next((_PARTS[word] for word in words if word in _PARTS), None)


def place_cases(cases: Sequence[tuple[Case, Meaning]], *, has_patient_pattern: bool) -> list[Case]:
    """Return cases with their subfolders' part and patient, and its name if theirs recur."""
    are_unique = len({case.name for case, _ in cases}) == len(cases)
    placed = []
    for case, meaning in cases:
        name = case.name if are_unique or not meaning.name else f"{meaning.name}_{case.name}"
        patient = case.patient
        if not has_patient_pattern:
            # Each subfolder may number its files anew.
            patient = meaning.patient or (name if _is_serial_number(case.name) else patient)
        part = case.published_part or meaning.part
        placed.append(replace(case, name=name, patient=patient, published_part=part))
    return placed


def _is_serial_number(name: str) -> bool:
    return bool(re.fullmatch(r"(?:image|img)?[_ -]?\(?\d{1,5}\)?", name, re.IGNORECASE))
