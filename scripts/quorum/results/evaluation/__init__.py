"""Scores, confidence intervals and tests: models against readers, each other and papers."""
