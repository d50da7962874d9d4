"""Samples: what a network learns from, whatever the data set.

A data set lists its samples (`sample.ListedSample`) and reads each (`sample.Sample`). They are
resampled to a common grid (`grid`), written to HDF5 shards (`shard_writer`) and checked (`checks`).
Everything later reads them through `shards.SampleSet`.
"""
