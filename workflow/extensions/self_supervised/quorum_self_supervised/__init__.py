"""Self-supervised pretraining: encoders that learn from images without labels."""

from pathlib import Path

ENCODER_CARD_TEMPLATES = Path(__file__).with_name("cards")
