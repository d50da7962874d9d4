"""Each structure's Dice and HD95, for a fine-tuned model and the model that it started from."""

from collections.abc import Iterator

import pandas as pd

from quorum.agreement.measures import DICE, HD95
from quorum.agreement.rules import ScoringRules
from quorum.agreement.scoring import CONSENSUS
from quorum.agreement.summarizing import BOOTSTRAP, average_seeds, run_means
from quorum.core.tables import Row
from quorum.results.evaluation.rounds.gains import shared_cases
from quorum.results.evaluation.rounds.held_out import Round
from quorum.results.evaluation.scores import ScoredSample

_MEASURES = ["dice", "hd95_mm", "earlier_dice", "earlier_hd95_mm"]


def structure_rows(earlier: Round, present: Round, experiment: str) -> Iterator[Row]:
    """Yield an experiment's rows of the table `round_structures`; none unless both have masks."""
    if not earlier.predictions or present.samples.legend.object_kind:
        return
    scores = pd.DataFrame(_case_rows(earlier, present, experiment))
    if scores.empty:
        return
    subsets = dict(list(scores.groupby("structure", sort=False)))
    if len(present.samples.structures) == 1:
        subsets = {"whole": scores}
    elif len(subsets) > 1:
        subsets["whole"] = scores
    for subset, rows in subsets.items():
        cases = average_seeds(run_means(rows, _MEASURES), _MEASURES)
        for measure in _MEASURES:
            yield BOOTSTRAP.mean(cases[measure], cases["patient_id"]).as_row() | {
                "experiment": experiment,
                "subset": subset,
                "measure": measure,
                "standard_deviation": cases[measure].std(),
            }


def _case_rows(earlier: Round, present: Round, experiment: str) -> Iterator[Row]:
    """Yield both models' scores of each structure that both know, and that a case has."""
    (earlier_run,) = earlier.predictions
    rules = ScoringRules(present.consensus)
    for run, name, earlier_name in shared_cases(earlier, present, experiment):
        sample = ScoredSample(present.samples, present.samples.index_of[name])
        predicted = {
            "": (run.label_map(name), present.own_names(run)),
            "earlier_": (earlier_run.label_map(earlier_name), present.own_names(earlier_run)),
        }
        for number, structure in enumerate(present.samples.structures):
            models = {
                prefix: label_map.mask(names.index(structure))
                for prefix, (label_map, names) in predicted.items()
                if structure in names
            }
            if len(models) < len(predicted) or not sample.native.drawn_by[number]:
                continue
            masks = sample.masks(number, models, rules)
            reference, empty = masks.stored[CONSENSUS], rules.empty_masks(masks, CONSENSUS)
            if reference.num_voxels:
                yield {"seed": run.seed, **sample.key(number)} | {
                    prefix + measure.name: measure.value(masks.pair(model, reference), empty)
                    for prefix, model in masks.models.items()
                    for measure in (DICE, HD95)
                }
