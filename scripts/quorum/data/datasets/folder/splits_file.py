"""nnU-Net's splits_final.json: for each fold, the cases to train on and those to hold out."""

import json
import os
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from pydantic import BaseModel, Field, TypeAdapter, ValidationError

from quorum.cases.case import FolderCase
from quorum.cases.leaks import Membership, find_leaks
from quorum.core.errors import DropReason, InputError, reading
from quorum.core.files import sha256_text, write_text
from quorum.core.logs import LOG
from quorum.data.samples.sample import ListedSample
from quorum.names.files import image_stem, plain_name
from quorum.names.spellings import person_key

SPLITS_FILE = "splits_final.json"

_FIX = (
    "correct the file, or have Quorum ignore it and split the patients itself, by adding --config "
    "'source={splits: null}'"
)


class _Fold(BaseModel):
    train: set[str] = Field(min_length=1)
    val: set[str] = Field(min_length=1)


@dataclass(frozen=True)
class SplitsFile:
    """The content of a splits_final.json.

    Attributes:
        path: The file.
        num_folds: How many folds it has. One is enough.
        part_of: By name, the fold that holds a case out, or `train` if none does.
    """

    path: Path
    num_folds: int
    part_of: dict[str, str]

    @classmethod
    def read(cls, path: Path) -> SplitsFile:
        """Read a file, and check that each fold trains on exactly the cases outside its `val`.

        Raises:
            InputError: If it can't be read, or its folds are not those of a cross-validation.
        """
        with reading(
            f"the file of cross-validation folds {path}",
            'a JSON list of folds as in nnU-Net\'s splits_final.json, each like {"train": '
            '[names], "val": [names]}',
            _FIX,
        ):
            folds = TypeAdapter(list[_Fold]).validate_json(path.read_bytes())
        names = {name for fold in folds for name in fold.train | fold.val}
        if not names:
            raise InputError(
                f"{path}, which should define the cross-validation folds, lists no fold",
                'at least one fold, like {"train": [names], "val": [names]}',
                _FIX,
            )
        part_of = dict.fromkeys(names, "train")
        for number, fold in enumerate(folds):
            if wrong := sorted(fold.train ^ (names - fold.val)):
                lists = "both train and val" if wrong[0] in fold.val else "neither train nor val"
                what = f"in fold {number} of {path}, the case {wrong[0]} is in {lists}"
                raise InputError(
                    what,
                    "each cross-validation fold to have every case in exactly one of its lists "
                    "`train` and `val`",
                    _FIX,
                )
            if repeated := sorted(name for name in fold.val if part_of[name] != "train"):
                what = f"{path} has {repeated[0]} in the validation list (`val`) of several folds"
                raise InputError(
                    what,
                    "each case to be a validation case in only one cross-validation fold",
                    _FIX,
                )
            part_of |= dict.fromkeys(fold.val, f"fold{number}")
        return cls(path, len(folds), {plain_name(name): part for name, part in part_of.items()})

    @property
    def digest(self) -> str:
        """A digest of its folds, however the file is formatted."""
        return sha256_text(json.dumps(self.part_of, sort_keys=True))

    def assign(self, samples: Sequence[ListedSample]) -> list[ListedSample]:
        """Return the samples, each with its part. The file may name cases, images or patients.

        Like nnU-Net, this leaves out a case that the file doesn't name, unless it is in the
        folder's test set.

        Raises:
            InputError: If the file names none of a fold's cases, or divides a patient's cases.
        """
        part_of = self._with_spellings_of(samples)
        assigned = [self._assign(sample, part_of) for sample in samples]
        usable = [sample for sample in assigned if not sample.dropped]
        self._require_all_folds(assigned, example=samples[0].sample_id)
        self._require_whole_patients(usable)
        known = {person_key(name) for sample in samples for name in _names_of(sample)}
        if absent := sorted(name for name in self.part_of if person_key(name) not in known):
            message = (
                "warning: %d cases of %s, the file that defines the cross-validation folds, aren't "
                "in your data folder and are skipped, such as %s"
            )
            LOG.warning(message, len(absent), self.path.name, absent[0])
        leaks = find_leaks(
            [
                Membership(
                    each.sample_id, each.patient_id, each.published_part, each.duplicate_group
                )
                for each in usable
            ]
        )
        return [replace(each, dropped=leaks.get(each.sample_id, each.dropped)) for each in assigned]

    def _with_spellings_of(self, samples: Sequence[ListedSample]) -> dict[str, str]:
        """Return `part_of`, also by the names that the samples spell in another way.

        Raises:
            InputError: If the file has two spellings of a patient in different folds.
        """
        names = {name for sample in samples for name in _names_of(sample)}
        listed = defaultdict(list)
        for name in sorted(self.part_of.keys() - names):
            listed[person_key(name)].append(name)
        part_of = dict(self.part_of)
        for name in sorted(names):
            for spelling in listed.get(person_key(name), ()):
                if part_of.setdefault(name, self.part_of[spelling]) != self.part_of[spelling]:
                    raise InputError(
                        f"{self.path} has {name} in {part_of[name]} and, spelled {spelling}, in "
                        f"{self.part_of[spelling]}",
                        "each patient in only one fold",
                        _FIX,
                    )
        return part_of

    def _assign(self, sample: ListedSample, part_of: Mapping[str, str]) -> ListedSample:
        for name in _names_of(sample):
            if name in part_of:
                return replace(sample, published_part=part_of[name])
        if sample.dropped or sample.published_part == "test":
            return sample
        return replace(
            sample,
            dropped=DropReason(
                "not in the split",
                f"{self.path.name}, the file that defines the cross-validation folds, doesn't list "
                "this case",
            ),
        )

    def _require_all_folds(self, samples: Sequence[ListedSample], example: str) -> None:
        used_parts = {sample.published_part for sample in samples}
        for name, part in sorted(self.part_of.items()):
            if part not in used_parts:
                raise InputError(
                    f"{self.path} defines the cross-validation folds, but none of the cases that "
                    f"it lists for {part}, such as {name}, is in your data folder",
                    "the file to use the names of the folder's cases or patients, such as "
                    f"{example}",
                    _FIX,
                )

    def _require_whole_patients(self, samples: Sequence[ListedSample]) -> None:
        first_of: dict[str, ListedSample] = {}
        for sample in samples:
            first = first_of.setdefault(sample.patient_id, sample)
            if first.published_part != sample.published_part:
                raise InputError(
                    f"{self.path} puts {first.sample_id} into {first.published_part} and "
                    f"{sample.sample_id} into {sample.published_part}, but these cases share a "
                    "patient",
                    "all cases of a patient in the same fold, so that no model is scored on a "
                    "patient that it was trained on",
                    _FIX,
                )


def find_splits_file(root: Path) -> Path | None:
    """Return the splits_final.json in a folder, or the one that nnU-Net keeps for that data set."""
    folder = Path(os.path.abspath(root))
    next_to_raw = folder.parent.parent / "nnUNet_preprocessed"
    preprocessed = Path(os.environ.get("nnUNet_preprocessed") or next_to_raw)  # noqa: SIM112
    candidates = (folder / SPLITS_FILE, preprocessed / folder.name / SPLITS_FILE)
    return next((path for path in candidates if path.is_file()), None)


def write_splits_file(
    path: Path, samples: Sequence[ListedSample], part_of: Mapping[str, str], num_folds: int
) -> None:
    """Write the folds of the labelled cases, given each patient's part. Pseudonyms are kept."""
    usable = [sample for sample in samples if not sample.dropped]
    labelled = [sample for sample in usable if not sample.is_unsegmented] or usable
    parts = {
        sample.sample_id if sample.original_patient_id else case_names(sample)[0]: part
        for sample in labelled
        if (part := part_of[sample.patient_id]) != "test"
    }
    folds = []
    for number in range(num_folds):
        held_out = {name for name, part in parts.items() if part == f"fold{number}"}
        folds.append({"train": sorted(parts.keys() - held_out), "val": sorted(held_out)})
    write_text(path, json.dumps(folds, indent=1) + "\n")


def case_names(sample: ListedSample) -> list[str]:
    """Return the names of a sample's case and first image file; without a case, the sample's ID."""
    try:
        case = sample.recipe_as(FolderCase)
    except ValidationError:
        return [sample.sample_id]
    stems = [image_stem(Path(path)) for path in case.images[:1]]
    return [case.name, *(plain_name(stem) for stem in stems if stem)]


def _names_of(sample: ListedSample) -> list[str]:
    """Return what a file may call a sample: by its case, its first image file, or its patient."""
    return [sample.sample_id, *case_names(sample), sample.patient_id]
