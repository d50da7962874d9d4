"""Find the study that a copied or exported model came from. torch is imported only if it is."""

import os
from collections.abc import Sequence
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING

from quorum.core.files import sha256_file
from quorum.core.paths import results_folders
from quorum.inference.card import ModelCard

if TYPE_CHECKING:
    from quorum.results.prediction.ensembles import Ensemble


def find_original_runs(card: ModelCard, given: Sequence[Ensemble]) -> Ensemble | None:
    """Return the runs that a card describes, if possible from within their study's results.

    Args:
        card: That of an ensemble, or of an exported file.
        given: The ensembles that the user named; none if the models are exported files.

    Returns:
        The given runs if they are in their study, or else the same files in a study of the working
        directory. Failing that, the given copies; None for an exported file.
    """
    ensemble = next((each for each in given if each.name == card.experiment), None)
    if ensemble and ensemble.results_folder:
        return ensemble
    files = _original_files(card)
    # An installation that only applies exported files can't read a study.
    if not files or find_spec("torch") is None:
        return ensemble
    from quorum.learning.training.model_files import load_model
    from quorum.results.prediction.ensembles import Ensemble

    return Ensemble(list(map(load_model, files)), files)


def _original_files(card: ModelCard) -> list[Path]:
    """Return the files with a card's `model_digests` in the first study that has them all."""
    if not card.model_digests:
        return []
    for results in results_folders():
        # The card may come from anyone, so its experiment is never used as a path.
        trained = results.glob("train_model/*/*/model.pt")
        of_experiment = [path for path in trained if path.parents[1].name == card.experiment]
        path_of = {sha256_file(path): path for path in of_experiment if os.access(path, os.R_OK)}
        if path_of.keys() >= set(card.model_digests):
            return [path_of[digest] for digest in card.model_digests]
    return []
