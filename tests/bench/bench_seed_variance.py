"""How often `compare_pairs` finds a difference between two methods, in simulated Dice scores.

python tests/bench/bench_seed_variance.py [STUDIES]
"""

import sys

import numpy as np
import pandas as pd

from quorum.agreement.summarizing import MeasureKey, SampleValues
from quorum.core.paths import CONFIG
from quorum.metrics.bootstrap import Bootstrap
from quorum.results.evaluation.analysis_plan import AnalysisPlan
from quorum.results.evaluation.paired_tests import compare_pairs

NUM_PATIENTS = 50
CASE_SD = 0.03
# The seeds, each method's standard deviation between runs, and the true gain.
SCENARIOS = [
    (3, (0.02, 0.02), 0),
    (3, (0.02, 0), 0),
    (2, (0.02, 0.02), 0),
    (3, (0.005, 0.005), 0.03),
    (3, (0.02, 0.02), 0.03),
]


def simulate(
    generator: np.random.Generator, num_seeds: int, run_sd: float, mean: float
) -> SampleValues:
    seeds, patients = np.divmod(np.arange(num_seeds * NUM_PATIENTS), NUM_PATIENTS)
    dice = generator.normal(generator.normal(mean, run_sd, num_seeds)[seeds], CASE_SD)
    keys = {"seed": seeds, "sample_id": patients, "patient_id": patients, "is_truncated": False}
    return {MeasureKey("dice", "consensus"): pd.DataFrame(keys | {"value": dice})}


def main(num_studies: int = 500) -> None:
    generator = np.random.default_rng(0)
    plan = AnalysisPlan.read(CONFIG / "analysis_plan.yaml").replace(resamples=2000)
    for num_seeds, run_sds, gain in SCENARIOS:
        num_claims = 0
        for _ in range(num_studies):
            values = {
                "unet": simulate(generator, num_seeds, run_sds[0], 0.8),
                "mine": simulate(generator, num_seeds, run_sds[1], 0.8 + gain),
            }
            pairs = compare_pairs(values, data_kind="scan", plan=plan, bootstrap=Bootstrap(100))
            num_claims += pairs["is_different"].item()
        scenario = f"{num_seeds} seeds, SD of runs {run_sds}, gain {gain}"
        print(f"{scenario}: {num_claims / num_studies:.1%}", flush=True)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
