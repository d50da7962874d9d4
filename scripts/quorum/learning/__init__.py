"""The pipeline's second part: from shards of samples to trained models."""
