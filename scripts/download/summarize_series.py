r"""Collect the issues of all series in one table, sorted by patient and series.

Example:
    python scripts/download/summarize_series.py \
        --issues results/check_images/*.csv \
        --out-series out/series.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.download.summarize_series import summarize_series

if __name__ == "__main__":
    run_step(summarize_series)
