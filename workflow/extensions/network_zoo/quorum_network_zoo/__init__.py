"""Well-known networks, to compare with those that the pipeline uses."""
