r"""Download and check the weights that an experiment starts from.

Example:
    python scripts/train/download_weights.py \
        --weights timm/resnet18.a1_in1k \
        --sha256 80c49dee3da4822c009c5a7fe591e9223c5a2cfcf95a4067ca4dfb5a7b89c612 \
        --out-weights out/resnet18.weights
"""

from quorum.core.command_line import run_step
from quorum.steps.train.download_weights import download_weights

if __name__ == "__main__":
    run_step(download_weights)
