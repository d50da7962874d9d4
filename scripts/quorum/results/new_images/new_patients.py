"""Keep a model's training patients out of its external test."""

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from quorum.cases.case import FolderCase
from quorum.cases.data_set import StatedDataSet
from quorum.core.errors import InputError
from quorum.inference.predictor import Predictor
from quorum.results.new_images.original_runs import find_original_runs

if TYPE_CHECKING:
    from quorum.results.prediction.ensembles import Ensemble

_SEARCH_LIMITS = (
    "Quorum looked for training images among the test images, but it can miss a copy that was "
    "rotated obliquely, strongly filtered, or cropped and also resampled or compressed. It can "
    "also miss any altered image of at most 32 pixels a side, and it can't recognise a new scan "
    "of a known patient under another ID"
)


class CheckedCases(NamedTuple):
    """A folder's cases, of which the training's are `dropped`, and what remains in doubt."""

    cases: list[FolderCase]
    warnings: list[str]
    notes: list[str]


def without_training_cases(
    cases: list[FolderCase],
    folder: StatedDataSet,
    predictor: Predictor,
    ensembles: Sequence[Ensemble],
    threads: int,
    *,
    has_new_patients: bool,
) -> CheckedCases:
    """Drop the cases of the patients that any of a predictor's models has learned from.

    Args:
        cases: Those of the folder.
        folder: The folder that they are from.
        predictor: The models under test.
        ensembles: Their runs, unless they were read from exported files.
        threads: Number of training images to read at a time.
        has_new_patients: Whether the user has stated that the models saw none of these patients.
            Those who are recognised are dropped all the same.

    Raises:
        InputError: If no case is left. Also if the cases can't be compared with a model's training
            images, unless `has_new_patients`.
    """
    warnings: list[str] = []
    uncompared = []
    for model, card in zip(predictor.models, predictor.cards, strict=True):
        ensemble = find_original_runs(card, ensembles)
        if ensemble is None:
            uncompared.append(model.name)
            continue
        # Only an installation that can train reads a study's samples.
        from quorum.results.new_images.training_overlap import IF_OTHER_PATIENTS, find_overlap

        overlap = find_overlap(ensemble, model, cases, folder, threads)
        cases = [
            replace(case, dropped=overlap.duplicates.get(case.name, case.dropped)) for case in cases
        ]
        warnings += overlap.warnings
        if all(case.dropped for case in cases) and overlap.duplicates:
            raise InputError(
                f"the model {model.name} has learned from all {len(overlap.duplicates)} usable "
                f"images in {folder.root}, or from their patients, so none is left for a fair test",
                "test images that the model has never seen",
                f"evaluate it on a folder with images of other patients; or, {IF_OTHER_PATIENTS}",
            )
        if not overlap.has_compared_images:
            uncompared.append(model.name)

    if uncompared and not has_new_patients:
        raise InputError(
            f"Quorum can't tell whether the model {uncompared[0]} has learned from the images in "
            f"{folder.root}, because it can't find the model's training images",
            "test images of patients that the model has never seen",
            "pass the results folder of its study as --models; or, if you know that none of these "
            "patients was in its training, add --has-new-patients",
        )
    warnings += [
        f"Quorum couldn't compare these images with the training images of {name}, so the test "
        "rests on your statement that the patients are new"
        for name in uncompared
    ]
    notes = [_SEARCH_LIMITS] if len(uncompared) < len(predictor.models) else []
    return CheckedCases(cases, list(dict.fromkeys(warnings)), notes)
