r"""List LIDC-IDRI's annotated CT series, and the z of every slice.

Example:
    python scripts/filter/list_series.py \
        --out-series out/series.csv \
        --out-slices out/slices.parquet
"""

from quorum.core.command_line import run_step
from quorum.steps.filter.list_series import list_series

if __name__ == "__main__":
    run_step(list_series)
