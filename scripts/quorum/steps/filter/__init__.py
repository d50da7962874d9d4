"""Choose the cases from their annotations, and divide them into shards. No image is needed yet."""
