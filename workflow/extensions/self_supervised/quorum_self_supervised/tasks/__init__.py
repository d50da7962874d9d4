"""The task that probes an encoder for the ratings of nodules."""
