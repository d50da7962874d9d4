"""How often `compare_pairs` finds a difference between two methods, in simulated Dice scores.

PYTHONPATH=tests/helpers python tests/bench/bench_training_variance.py [STUDIES]
"""

import sys

from simulated_studies import Design

ONE_FOLD = (50,)
FIVE_FOLDS = (20,) * 5
STEADY = (0.005, 0.005)
DESIGNS = [
    Design(FIVE_FOLDS, (1, 1)),
    Design((50, 50), (1, 1)),
    Design((5, 10, 20, 30, 35), (1, 1)),
    Design(FIVE_FOLDS, (3, 1), (0.02, 0)),
    Design(FIVE_FOLDS, (1, 3)),
    Design(FIVE_FOLDS, (3, 3), seed_sd=0.02),
    Design(ONE_FOLD, (3, 3), (0.02, 0)),
    Design(ONE_FOLD, (2, 5), (0.04, 0.02)),
    # Why each fold has a seed of its own: nothing shows an effect that all folds share.
    Design(FIVE_FOLDS, (1, 1), seed_sd=0.01),
    *(
        Design(folds, seeds, run_sds, gain=0.03)
        for folds, seeds in [
            (FIVE_FOLDS, (1, 1)),
            (FIVE_FOLDS, (2, 2)),
            (FIVE_FOLDS, (3, 3)),
            (ONE_FOLD, (3, 3)),
        ]
        for run_sds in [STEADY, (0.02, 0.02)]
    ),
]


def main(num_studies: int = 1000) -> None:
    for design in DESIGNS:
        # The power needs less precision.
        share = design.share_of_asterisks(num_studies // 4 if design.gain else num_studies)
        print(f"{design}: {share:.1%}", flush=True)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
