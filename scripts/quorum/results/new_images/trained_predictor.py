"""The inferers of a study's own models, which need torch."""

from collections.abc import Sequence
from typing import Any

from quorum.core.errors import InputError
from quorum.inference.inferers import INFERERS, EnsembleInferer
from quorum.results.evaluation.ensemble_cards import make_card
from quorum.results.prediction.ensembles import Ensemble, is_for_nodules
from quorum.results.prediction.graphs import GRAPHS
from quorum.results.prediction.networks import load_networks


def trained_inferers(ensembles: Sequence[Ensemble]) -> list[EnsembleInferer[Any, Any]]:
    """Return the inferer of each ensemble of `load_ensembles`, which runs it in torch.

    Raises:
        InputError: If only the CT reader can apply them.
    """
    first = ensembles[0]
    is_at_points = [ensemble.inferer for ensemble in ensembles] == ["point_segmenter"]
    if is_for_nodules(first.models[0]) and not is_at_points:
        raise InputError(
            f"the model of {first.name} is for nodules, so it can't be used here",
            "a model of whole images",
            "apply this model with the command quorum predict instead",
        )
    return list(map(_inferer_of, ensembles))


def _inferer_of(ensemble: Ensemble) -> EnsembleInferer[Any, Any]:
    model, networks = load_networks(GRAPHS.get(ensemble.inferer), ensemble.models)
    return INFERERS.get(ensemble.inferer)(model, networks, make_card(ensemble))
