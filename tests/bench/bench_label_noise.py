"""Find out why a larger budget doesn't help on the hippocampus: where two models' errors are.

    python tests/bench/bench_label_noise.py SETS_FOLDER FIRST_RUN SECOND_RUN

The runs are folders that bench_public_sets.py leaves in `--work`, like hippocampus_fold2_budget1.
If two models differ from the masks in the same voxels, more training is unlikely to help.
"""

import argparse
import tempfile
from pathlib import Path

import numpy as np
import pandas as pd
from bench_public_sets import REPORTED_FOLD, SETS, dice, predict, read_prediction, read_truth, score
from scipy import ndimage

LABELS = (1, 2)


def mean_dice(first: np.ndarray, second: np.ndarray) -> float:
    return np.mean([dice(first == label, second == label) for label in LABELS])


def compare(truth: np.ndarray, first: np.ndarray, second: np.ndarray) -> dict[str, float]:
    """Return how two models' label maps of one case relate to the truth, and to each other."""
    is_wrong = second != truth
    is_inside = truth > 0
    is_at_surface = ndimage.binary_dilation(is_inside) & ~ndimage.binary_erosion(is_inside)
    is_other_part = is_inside & (second > 0)
    return {
        "Dice of the first": mean_dice(first, truth),
        "Dice of the second": mean_dice(second, truth),
        "Dice of both with each other": mean_dice(first, second),
        "of the second's wrong voxels, the first shares": (first == second)[is_wrong].mean(),
        "... are in the other part": is_other_part[is_wrong].mean(),
        "... touch the reference surface": (is_at_surface & ~is_other_part)[is_wrong].mean(),
    }


def main(options: argparse.Namespace) -> None:
    hippocampus = SETS["hippocampus"]
    cases = hippocampus.list_cases(options.sets_folder.resolve() / "hippocampus")
    held_out = hippocampus.hold_out(cases, REPORTED_FOLD)
    runs = [options.first_run.resolve(), options.second_run.resolve()]
    rows = [
        compare(read_truth(case), *(read_prediction(run / "predictions", number) for run in runs))
        for number, case in enumerate(held_out)
    ]
    trained = [case for case in cases if case not in held_out][::4]
    with tempfile.TemporaryDirectory() as folder:
        predictions = predict(trained, runs[1] / "results/studies/hippocampus", Path(folder))
        print("the second, on its own training cases:", score(trained, predictions))
    print(pd.DataFrame(rows).mean().round(3).to_string())


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    for argument in ("sets_folder", "first_run", "second_run"):
        parser.add_argument(argument, type=Path)
    main(parser.parse_args())
