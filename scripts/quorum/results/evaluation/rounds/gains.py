"""The paired difference between a fine-tuned model and the model that it started from.

The earlier model's stored predictions are scored again, against today's labels. So a corrected
label counts for both models alike.
"""

import hashlib
import statistics
from collections.abc import Iterator, Set

import numpy as np
import pandas as pd

from quorum.agreement.model_differences import paired_difference
from quorum.core.tables import Row
from quorum.results.evaluation.rounds.held_out import ACCURACY, Round
from quorum.results.prediction.prediction_files import Predictions

EARLIER_MODEL = "the earlier model"

_KEYS = ["sample_id", "patient_id"]


def gain_over(earlier: Round, present: Round, experiment: str) -> Row | None:
    """Return an experiment's row of the table `round_gains`, given the one run of `earlier`.

    None if the two held out no case with the same image, and with a label that both know.
    """
    has_masks = bool(earlier.predictions)
    pairs = _mask_pairs if has_masks else _class_pairs
    scores = pd.DataFrame(
        pairs(earlier, present, experiment), columns=[*_KEYS, experiment, EARLIER_MODEL]
    )
    if scores.empty:
        return None
    by_case = scores.groupby(_KEYS).mean()
    measure = present.mask_measure if has_masks else ACCURACY
    row = paired_difference(by_case, measure)
    return {"experiment": experiment} | {key: row[key] for key in row.keys() - {"name", "baseline"}}


def shared_cases(
    earlier: Round, present: Round, experiment: str
) -> Iterator[tuple[Predictions, str, str]]:
    """Yield each run's cases that the earlier one has masks of, with both of their names."""
    (earlier_run,) = earlier.predictions
    earlier_name_of = _earlier_names(earlier, present)
    samples = present.samples
    if earlier.samples.legend.object_kind != samples.legend.object_kind:
        return
    for run in (run for run in present.predictions if run.experiment == experiment):
        for name in run.sample_id:
            earlier_name, index = earlier_name_of.get(name, ""), samples.index_of[name]
            if earlier_name not in earlier_run.row_of or samples.is_sparse[index]:
                continue
            grid = samples.native_geometry(index)
            earlier_grid = earlier.samples.native_geometry(earlier.samples.index_of[earlier_name])
            if grid.shape == earlier_grid.shape and np.allclose(
                grid.direction, earlier_grid.direction
            ):
                yield run, name, earlier_name


def _earlier_names(earlier: Round, present: Round) -> dict[str, str]:
    """Return the earlier name of each sample whose image is unchanged, in any file format."""
    name_of = {digest: name for name, digest in earlier.image_digests.items()}
    names = {
        name: name if earlier.image_digests.get(name) == digest else name_of[digest]
        for name, digest in present.image_digests.items()
        if digest in name_of
    }
    if missing := earlier.image_digests.keys() - names.values():
        # A mere duplicate won't do: the earlier predictions don't fit a mirrored or cropped one.
        name_of = {pixels: name for name, pixels in _pixel_digests(earlier, missing)}
        unknown = _pixel_digests(present, present.image_digests.keys() - names.keys())
        names |= {name: name_of[pixels] for name, pixels in unknown if pixels in name_of}
    return names


def _pixel_digests(study: Round, names: Set[str]) -> Iterator[tuple[str, str]]:
    """Yield those of some samples that a round has scored, each with a digest of its image."""
    scored = {name for run in study.predictions for name in run.sample_id}
    scored.update(name for table in study.class_scores for name in table["sample_id"])
    for name in sorted(names & scored):
        image = study.samples.image(study.samples.index_of[name])
        yield name, hashlib.sha256(image.astype(np.float32).tobytes()).hexdigest()


def _mask_pairs(
    earlier: Round, present: Round, experiment: str
) -> Iterator[tuple[str, str, float, float]]:
    """Yield each run's cases, with both models' mean over the structures that both know."""
    (earlier_run,) = earlier.predictions
    samples = present.samples
    for run, name, earlier_name in shared_cases(earlier, present, experiment):
        index = samples.index_of[name]
        scores = present.scores_of(run, name, index)
        if earlier_scores := present.scores_of(earlier_run, earlier_name, index):
            mean = statistics.fmean(scores[structure] for structure in earlier_scores)
            earlier_mean = statistics.fmean(earlier_scores.values())
            yield name, str(samples.patient_id[index]), mean, earlier_mean


def _class_pairs(
    earlier: Round, present: Round, experiment: str
) -> Iterator[tuple[str, str, float, float]]:
    """Yield each run's cases, with whether each model gets all of their classes right."""
    earlier_name_of = _earlier_names(earlier, present)
    earlier_calls = {
        (row["sample_id"], row["class"]): row["is_called"]
        for table in earlier.class_scores
        for row in table.to_dict("records")
    }
    for table in present.class_scores:
        rows = table[table["experiment"] == experiment]
        for (name, patient, _), case in rows.groupby([*_KEYS, "seed"]):
            calls = [earlier_calls.get((earlier_name_of.get(name), each)) for each in case["class"]]
            if None not in calls:
                truth = case["is_true"].tolist()
                yield (
                    name,
                    patient,
                    float(case["is_called"].tolist() == truth),
                    float(calls == truth),
                )
