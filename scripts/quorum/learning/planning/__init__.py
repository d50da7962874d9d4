"""Choose how to train from the data and a budget, in the spirit of nnU-Net.

1. `fingerprint` measures the training cases: their sizes, intensities and structures.
2. `resolution` chooses the voxel size of the samples from that, before they are made.
3. `planner` chooses all settings of `train_model` that are `auto`, and records why.

A budget is counted in work and memory (`costs`), never in time, so every machine gets the same
plan. The constants of the rules were tuned on fold 0 of the public data sets in
docs/explanations/benchmarks.md, unless they name another source.

Source: Isensee 2021, doi 10.1038/s41592-020-01008-z.
"""
