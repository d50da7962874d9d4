# Snakemake loads this profile from next to the Snakefile, unless --workflow-profile names another.
# The profiles for clusters are in workflow/profiles.

# Each resource has 1,000 units, so that a job can request a fraction of it.
resources:
  # With n GPUs, a job that runs a network takes 1000 / n.
  gpu_share: 1000
  # A shard takes 1000 / source.concurrent_shards while it downloads, and while its images are in use.
  download_share: 1000
  image_share: 1000

# The default scheduler needs PuLP's solver, an Intel program that Apple silicon can't run without
# Rosetta (snakemake#3007). The greedy one also starts jobs by priority, which streaming relies on.
scheduler: greedy

# Snakemake's defaults without `software-env`: a new conda environment must not repeat downloads.
rerun-triggers: [mtime, params, input, code]
