r"""Summarise how well readers agree on masks, detection, ratings and size.

Example:
    python scripts/filter/summarize_agreement.py \
        --nodules results/select_nodules/nodules.csv \
        --all-nodules results/group_annotations/nodules.csv \
        --agreement results/measure_agreement/agreement.csv \
        --annotations results/read_annotations/annotations.csv \
        --contours results/read_annotations/contours.parquet \
        --series results/list_series/series.csv \
        --out-summary out/summary.csv \
        --out-extremes out/extremes.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.filter.summarize_agreement import summarize_agreement

if __name__ == "__main__":
    run_step(summarize_agreement)
