r"""Hash the samples and their split, so that training is only repeated if they change.

Example:
    python scripts/samples/digest_samples.py \
        --shards results/make_samples/*.h5 \
        --splits results/split_patients/splits.csv \
        --out-digest out/samples.sha256
"""

from quorum.core.command_line import run_step
from quorum.steps.samples.digest_samples import digest_samples

if __name__ == "__main__":
    run_step(digest_samples)
