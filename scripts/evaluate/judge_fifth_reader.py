r"""Compare models with readers: the worst results, subgroups, and the fifth-reader test.

Example:
    python scripts/evaluate/judge_fifth_reader.py \
        --scores results/score_segmentations/*/fold0_seed0.csv \
        --votes results/score_segmentations/*/fold0_seed0.votes.parquet \
        --samples results/check_samples/samples.csv \
        --frozen-plan results/freeze_plan/plan.json \
        --access-log results/freeze_plan/test_set_accesses \
        --out-fifth-reader out/fifth_reader.csv \
        --out-sensitivity out/sensitivity.csv \
        --out-power out/power.csv \
        --out-by-group out/by_group.csv \
        --out-results out/results.csv \
        --out-test-set-accesses out/test_set_accesses.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.judge_fifth_reader import judge_fifth_reader

if __name__ == "__main__":
    run_step(judge_fifth_reader)
