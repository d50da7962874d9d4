r"""Masks and ratings of real nodules after a click, by the path that `quorum read` takes.

    PYTHONPATH=workflow/extensions/ct_reader \
    python workflow/extensions/ct_reader/tests/bench/bench_real_masks.py \
        results/studies/nodules --models my_models --part fold0

The results are those of a study on NODE21's cubes. The models are from `quorum export onnx`, or the
pretrained ones. Choose a part whose patients they never saw: this doesn't check that. Without
`--part`, the patients are those who are new to the pretrained models, as in their card. The click
is at the centre of the box around the readers' contours.
"""

import argparse
from pathlib import Path

from quorum_ct_reader.models.loading import load_models
from quorum_ct_reader.pretraining.evaluation.clicked_nodules import (
    mask_figures,
    rating_figures,
    score_clicks,
)


def main() -> None:
    """Print the scores of the masks by the kind of nodule, and those of the ratings."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("results", type=Path)
    parser.add_argument("--models", type=Path)
    parser.add_argument("--part")
    arguments = parser.parse_args()

    models = load_models(arguments.models, threads=1)
    scores = score_clicks(models, arguments.results, arguments.part)
    for name, group in mask_figures(scores).items():
        print(
            f"{name}: {group.num_nodules} nodules; "
            f"Dice {group.model:.3f}, reader {group.reader:.3f} "
            f"(difference {group.difference.low:+.3f} to {group.difference.high:+.3f}); "
            f"{group.num_leaked} leaked"
        )
    ratings = rating_figures(scores)
    print(
        f"AUROC of suspicion {ratings.auroc.value:.3f}; "
        f"{ratings.num_subsolid_recognized} of {ratings.num_subsolid} rated as subsolid"
    )


if __name__ == "__main__":
    main()
