"""Apply trained models to whole images that are in no study, as `quorum predict` does."""
