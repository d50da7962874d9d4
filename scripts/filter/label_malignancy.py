r"""Label nodules by suspicion of malignancy, with each rule found in the literature.

Example:
    python scripts/filter/label_malignancy.py \
        --nodules results/select_nodules/nodules.csv \
        --out-labels out/labels.csv \
        --out-counts out/counts.csv \
        --out-diagnoses out/diagnoses.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.filter.label_malignancy import label_malignancy

if __name__ == "__main__":
    run_step(label_malignancy)
