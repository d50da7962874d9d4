"""Download, simulate or find the images, one shard at a time, and check them."""
