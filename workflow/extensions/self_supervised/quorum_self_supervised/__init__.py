"""Self-supervised pretraining: encoders that learn from images without labels."""

from pathlib import Path

from quorum.core.errors import InputError, one_line_errors

ENCODER_CARD_TEMPLATES = Path(__file__).with_name("cards")


@one_line_errors()
def require_encoders(experiments: list[str]) -> list[str]:
    """Return the experiments of the rule `export_encoder`, or end the run if there are none."""
    if not experiments:
        raise InputError(
            "export_encoder was asked for, but this study doesn't train and score any encoder",
            "an experiment that pretrains an encoder without labels (self-supervised)",
            "add one, such as encoder_contrastive, to `experiments` in your config file",
        )
    return experiments
