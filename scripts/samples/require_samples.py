r"""Stop the run if every case was excluded, or resampling loses too much of your own data.

Example:
    python scripts/samples/require_samples.py \
        --description results/list_samples/description.json \
        --samples results/make_samples/*.samples.csv \
        --structure-agreement results/make_samples/*.structure_agreement.csv \
        --dropped results/make_samples/*.dropped.csv \
        --out-dropped out/dropped.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.samples.require_samples import require_samples

if __name__ == "__main__":
    run_step(require_samples)
