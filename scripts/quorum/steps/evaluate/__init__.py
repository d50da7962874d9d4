"""Predict and score; compare the models with each other, with the readers and with papers."""
