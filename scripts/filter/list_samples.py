r"""List the samples of any data set, with all that is needed to make them.

Example:
    python scripts/filter/list_samples.py \
        --source '{"kind": "folder", "root": "my_folder"}' \
        --out-samples out/samples.parquet \
        --out-dropped out/dropped.csv \
        --out-description out/description.json \
        --out-names out/names.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.filter.list_samples import list_samples

if __name__ == "__main__":
    run_step(list_samples)
