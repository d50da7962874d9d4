"""Rounds of labelling and training: the gain over the last model, and what was corrected since."""
