r"""Segment all of a study's nodules with a model that another study trained.

Example:
    python scripts/evaluate/predict_external.py \
        --models scripts/quorum/screening/pretrained/segmentation.pt \
        --shards results/studies/nlst501/make_samples/*.h5 \
        --name pretrained \
        --out-predictions out/all.h5
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.predict_external import predict_external

if __name__ == "__main__":
    run_step(predict_external)
