r"""Export the best of several encoders, with a card on its training data and its benefit.

Example:
    PYTHONPATH=workflow/extensions/self_supervised \
    python workflow/extensions/self_supervised/scripts/export_encoder.py \
        --summaries results/studies/ladder/score_other_tasks/encoder_*/ \
        --models results/studies/ladder/train_model/encoder_*/*/model.pt \
        --splits results/studies/ladder/split_patients/splits.csv \
        --out-weights out/weights.pt \
        --out-card out/card.md
"""

from quorum.core.command_line import run_step
from quorum_self_supervised.steps.export_encoder import export_encoder

if __name__ == "__main__":
    run_step(export_encoder)
