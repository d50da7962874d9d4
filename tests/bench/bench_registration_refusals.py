"""How often `register` refuses a real pair that it aligns well, or accepts a wrong alignment.

    python tests/bench/bench_registration_refusals.py my_sets    # 10 CPU minutes

`my_sets` has the data sets that real_pairs.py names, as for `make benchmark`. The measure and its
threshold were chosen with `--half tuning`. The manual quotes the other half.
"""

import argparse
import itertools
import math
from pathlib import Path

import numpy as np
import pandas as pd
import SimpleITK as sitk
from real_pairs import HALVES, KINDS, SETS_2D, Pair, Pairs

from quorum.images.alignment.registration import Alignment
from quorum.images.alignment.volumes import longest_side_mm

GOOD_ERROR, FAILED_ERROR = 0.025, 0.06
"""The mean distance from the true transform, as a share of the image's side."""
GOOD_DICE, FAILED_DICE = 0.55, 0.3
NUM_POINTS = 200


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sources", type=Path)
    parser.add_argument("--half", choices=HALVES, default="held_out")
    parser.add_argument("--rounds", type=int, default=6)
    parser.add_argument("--seed", type=int, default=2)
    options = parser.parse_args()
    sitk.ProcessObject.SetGlobalDefaultNumberOfThreads(1)
    pairs = Pairs(options.sources, options.half, options.seed)
    streams = {kind: pairs.of_kind(*kind) for kind in KINDS}
    rows = []
    for _, ((relation, name), count) in itertools.product(range(options.rounds), KINDS.items()):
        for pair in itertools.islice(streams[relation, name], count):
            rows.append({"axes": 2 if name in SETS_2D else 3, **judge(pair)})
            print(relation, name, *rows[-1].values(), sep=", ", flush=True)
    print(
        pd.DataFrame(rows).groupby(["axes", "outcome"])["is_refused"].agg(["size", "sum", "mean"])
    )


def judge(pair: Pair) -> dict[str, object]:
    """Return whether a pair is refused, and what its result would have been otherwise."""
    alignment = Alignment(pair.fixed, pair.moving, "deformable", trusts_positions=False)
    outcome, score = "unrelated or failed", math.nan
    if pair.labels:
        score = dice(pair, alignment.finished().after.transform)
        is_good, has_failed = score >= GOOD_DICE, score < FAILED_DICE
    elif pair.truth:
        score = error(pair, alignment.finished().after.transform)
        is_good, has_failed = score < GOOD_ERROR, score > FAILED_ERROR
    if not math.isnan(score) and not has_failed:
        outcome = "aligned well" if is_good else "in between"
    return {
        "outcome": outcome,
        "score": round(score, 3),
        "fit": round(alignment.fit, 3),
        "is_refused": not alignment.fits or alignment.refusal() is not None,
    }


def dice(pair: Pair, transform: sitk.Transform) -> float:
    """Return the Dice of all labels together."""
    fixed, moving = pair.labels
    truth, warped = fixed.values, moving.labels_on_grid(fixed.geometry, transform)
    return float(2 * np.sum((truth == warped) & (truth > 0)) / np.count_nonzero([truth, warped]))


def error(pair: Pair, transform: sitk.Transform) -> float:
    """Return the mean error of the fixed image's brighter points, as a share of its side."""
    values, grid = pair.fixed
    indices = np.argwhere(values > values.mean())
    points = [
        grid.index_to_lps(each).tolist() for each in indices[:: len(indices) // NUM_POINTS + 1]
    ]
    back = pair.truth.GetInverse()
    ends = (back.TransformPoint(transform.TransformPoint(point)) for point in points)
    return float(np.mean(list(map(math.dist, points, ends)))) / longest_side_mm(grid)


if __name__ == "__main__":
    main()
