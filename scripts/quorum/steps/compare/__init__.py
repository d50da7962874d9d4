"""Compare the masks of any readers and models, shard by shard."""
