r"""Stop the run if a data check failed.

Example:
    python scripts/samples/accept_samples.py \
        --checks results/check_samples/checks.csv \
        --out-accepted out/accepted.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.samples.accept_samples import accept_samples

if __name__ == "__main__":
    run_step(accept_samples)
