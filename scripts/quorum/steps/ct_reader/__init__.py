"""Read a cohort's chest CTs with pretrained models, and sort the patients by urgency."""
