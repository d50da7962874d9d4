"""Compare sampling and losses for small lesions, within a study's training folder.

    python tests/bench/bench_small_lesions.py results/studies/metastases

The study is a first run on a few CTs with many small lesions each. A trial takes 600 steps, and
about three CPU minutes. It is scored on two of the patients, on the grid of the samples, and trains
on the others.
"""

import sys
from pathlib import Path

import numpy as np

from quorum.config.experiment import Experiment
from quorum.core.tables import read_table
from quorum.data.samples.shards import open_shards
from quorum.images.lesions import is_covered, split_components
from quorum.learning.training.experiments import complete_experiment
from quorum.learning.training.fit import train
from quorum.learning.training.runs import prepare_run
from quorum.results.prediction.predict import WholeImageSegmenter

SHORT = {"max_steps": 600, "validate_every_steps": 600, "schedule": {"warmup_steps": 48}}
BY_VOLUME = {"losses": {"cross_entropy": 1, "batch_dice": 1, "lesion_balanced": 0}}
LARGE_CROPS = {"training_crop_vox": [32, 48, 48], "batch_size": 2, "lesion_crop_share": 0}
# The changes to the plan.
TRIALS = {
    "version 1.3": BY_VOLUME | LARGE_CROPS,
    "small crops, on lesions and hard negatives": BY_VOLUME | {"batch_size": 9},
    "and lesion_balanced": {"batch_size": 9},
}
SCORED_PATIENTS = slice(2, 4)
FALSE_POSITIVES_PER_SCAN = (2, 8)


def run_trial(study: Path, changes: dict) -> None:
    experiment = complete_experiment(Experiment.read(study / "plan_experiment/unet.yaml"))
    settings = experiment.settings.with_changes(SHORT | changes, "the trial")
    samples = open_shards(sorted(study.glob("make_samples/*.h5")))
    splits = read_table(study / "split_patients/splits.csv", "splits").sort_values("patient_id")
    is_scored = splits["patient_id"].isin(splits["patient_id"].iloc[SCORED_PATIENTS])
    splits["part"] = [f"fold{0 if scored else 1 + k % 4}" for k, scored in enumerate(is_scored)]
    task, data = prepare_run(
        experiment.replace(settings=settings), samples, splits, fold=0, num_folds=5, seed=0
    )
    segmenter = WholeImageSegmenter([train(task, data).model], samples)

    of_lesions, of_false = [], []
    for case in data.parts.score:
        objects = segmenter.segment(case).objects
        reference = samples.consensus_map(case, "majority").mask(0)
        for lesion in split_components(reference):
            hits = (each.confidence for each in objects if is_covered(lesion, each.mask))
            of_lesions.append(max(hits, default=0))
        of_false += [each.confidence for each in objects if not is_covered(each.mask, reference)]
    for rate in FALSE_POSITIVES_PER_SCAN:
        too_many = sorted(of_false, reverse=True)[rate * len(data.parts.score) :]
        num_found = np.greater(of_lesions, max(too_many, default=0)).sum()
        print(f"  at {rate} false positives per scan: {num_found} of {len(of_lesions)} found")


if __name__ == "__main__":
    for name, recipe in TRIALS.items():
        print(name, flush=True)
        run_trial(Path(sys.argv[1]), recipe)
