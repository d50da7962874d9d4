"""Build consensus masks, resample them with their images, and write and check HDF5 shards."""
