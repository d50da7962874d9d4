"""Score one run: model and readers on each sample's own grid, within the covered region.

Writes
    --looks  one file in this folder for each time the test set is scored
Method
    The model's mask is where its probability reaches the threshold chosen on the validation fold.
    It is compared with the consensus, each reader, the majority of the readers with each one left
    out, and a phantom's true surface; for clicks farther from a nodule's centre, only with the
    consensus. Readers are compared with the majority of the others, the consensus, and each other.
    Definitions: workflow/schemas/evaluation.md.
Source
    Surface distances as defined by MONAI (scripts/quorum/evaluation/measures.py).
"""

import numpy as np
import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.logs import LOG, log_counts, progress
from quorum.evaluation.analysis_plan import TEST, check_same_plan, log_look, read_frozen_plan
from quorum.evaluation.comparison import central, with_consensus
from quorum.evaluation.distributions import bin_rows, compare_staple, score_distribution
from quorum.evaluation.scores import (
    readers_distance,
    reference_masks,
    refuse_other_part,
    score_structure,
    training_patients,
)
from quorum.prediction.prediction_files import Predictions
from quorum.samples.consensus import reader_indices
from quorum.samples.shards import open_shards

# What only nodules have; whole images end where their outlines do.
OWN = {"is_truncated": False, "diameter_mm": None}


def score_sample(predictions, samples, index: int, *, consensus, distance_mm) -> tuple:
    """Return a sample's rows of scores and of distributions, and the sum of its bins.

    `distance_mm` is the mean distance between readers over the run's training patients, or None.
    """
    name, numbers = str(samples.sample_id[index]), reader_indices(samples.reader_bits[index])
    masks, offsets_mm = predictions.masks(name), predictions.offsets_mm
    probability = predictions.probability(name) if "probability" in predictions.arrays else None
    sampled = predictions.read("samples", name) > 0 if "samples" in predictions.arrays else None
    grid = {"coverage": samples.coverage(index) > 0, "spacing_mm": samples.spacing_zyx_mm}
    options = {**grid, "size_vox": samples.size_vox[index], "readers_distance_mm": distance_mm}
    staple, latent = (samples.array(key, index) if key in samples.arrays else None
                      for key in ("staple", "latent"))  # fmt: skip
    fixed = {key: samples.columns[key][index] if key in samples.columns else other
             for key, other in OWN.items()}  # fmt: skip
    fixed |= {"sample_id": name, "patient_id": str(samples.patient_id[index])}
    rows, distributions, bins = [], [], 0
    for readers, structure in zip(samples.readers(index), samples.structures, strict=True):
        own = np.flatnonzero(predictions.structure == structure)
        first = own[np.argmin(offsets_mm[own])]
        references = reference_masks(readers, len(numbers), numbers=numbers, staple=staple,
                                     latent=latent, consensus=consensus)  # fmt: skip
        scored = score_structure(
            {float(offsets_mm[k]): masks[k] for k in own}, references, **options
        )
        # The masks that a model sampled, or else its only one.
        drawn = masks[first][None] if sampled is None else sampled
        likely = None if probability is None else probability[first]
        measures, own_bins = score_distribution(
            likely, drawn, readers=readers, numbers=numbers, **grid
        )
        measures |= compare_staple(masks[first], readers, num_readers=len(numbers), staple=staple,
                                   coverage=grid["coverage"])  # fmt: skip
        rows += [{**fixed, "structure": structure, **one} for one in scored]
        distributions.append({**fixed, "structure": structure, **measures})
        bins = bins + own_bins * (not fixed["is_truncated"])
    return rows, distributions, bins


def main(argv=None):
    """Read the predictions, score them, write the tables."""
    reads = "predictions shards+ splits agreement? frozen-plan? looks?"
    writes = "scores distributions calibration"
    args = make_parser(__doc__, "consensus", reads=reads, writes=writes).parse_args(argv)
    samples, (splits, agreement) = open_shards(args.shards), args.read()
    predictions = Predictions(args.predictions)
    run, distance_mm = predictions.run, None
    if run["part"] == TEST:
        plan = read_frozen_plan(args.frozen_plan)
        check_same_plan(predictions.attributes, plan)
        log_look(args.looks, run["experiment"], predictions=[args.predictions], plan=plan)
    indices = predictions.indices_in(samples)
    refuse_other_part(run["part"], samples.patient_id[indices], splits)
    if agreement is not None:
        patients = dict(zip(samples.sample_id, samples.patient_id, strict=True))
        distance_mm = readers_distance(agreement, patients, training_patients(run, splits))
    options = {"consensus": args.consensus, "distance_mm": distance_mm}
    scores, distributions, bins = [], [], 0
    for index in progress(indices, "samples"):
        found = score_sample(predictions, samples, index, **options)
        scores += found[0]
        distributions += found[1]
        bins += found[2]
    source = {"sample_source": "samples" if "samples" in predictions.arrays else "threshold"}
    scores = pd.DataFrame(scores).assign(**run, readers_distance_mm=distance_mm)
    distributions = [{**run, **source, **row} for row in distributions]
    bins = [{**run, **row} for row in bin_rows(bins)]
    args.write(__file__, scores=scores, distributions=distributions, calibration=bins)
    log_counts("samples", came_in=len(indices), dropped={}, went_out=scores["sample_id"].nunique())
    num_penalized = with_consensus(central(scores))["is_penalized"].sum()
    LOG.info("outlines with the penalty as distance: %d", num_penalized)


if __name__ == "__main__":
    run_command(main)
