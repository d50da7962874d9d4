# Snakemake loads this profile from next to the Snakefile, unless --workflow-profile names another.
# Those for clusters are in workflow/profiles.

# Each is a whole in thousandths, of which a job takes its share.
resources:
  # With n GPUs, a job that runs a network takes 1000 / n.
  gpu_share: 1000
  # A shard takes 1000 / source.concurrent_shards while it downloads, and while its images are in use.
  download_share: 1000
  image_share: 1000

# A rule's new command or conda environment must not download a collection again. New code of a step
# still counts, because its digest is a param.
rerun-triggers: [mtime, params, input]
