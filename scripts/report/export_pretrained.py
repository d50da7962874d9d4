r"""Write the pretrained models and their card, with final models in place of the shipped ones.

Example:
    python scripts/report/export_pretrained.py \
        --models results/studies/pretrained/train_model/*/fold5_seed0/model.pt \
        --out-pretrained out/pretrained
"""

from quorum.core.command_line import run_step
from quorum.steps.report.export_pretrained import export_pretrained

if __name__ == "__main__":
    run_step(export_pretrained)
