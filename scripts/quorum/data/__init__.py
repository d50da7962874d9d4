"""The pipeline's first part: from downloaded images to shards of samples, split by patient."""
