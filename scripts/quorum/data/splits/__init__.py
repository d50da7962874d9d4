"""The cohort: which nodules a study includes, and how its patients are split."""
