# The pipeline on Google Batch: snakemake --workflow-profile workflow/profiles/googlebatch
# Needs: pip install snakemake-executor-plugin-googlebatch snakemake-storage-plugin-gcs, a gcloud
# login, a bucket, and an OCI image in a registry that the machines can reach: python:3.14 with
# `pip install -r envs/requirements.txt -c envs/constraints.txt snakemake-storage-plugin-gcs`.
# Tested with a dry run of the plugin 0.5.1, never on Google's machines: see ../README.md.

# Submit to Google Batch.
executor: googlebatch

# Maximum number of parallel jobs.
jobs: 100

# These limits enforce source.concurrent_shards; see profiles/default/config.yaml.
resources:
  download_share: 1000
  image_share: 1000

# The machines share no disk with this one, so inputs and outputs go through a bucket.
default-storage-provider: gcs

# Bucket and folder to use instead of this folder.
default-storage-prefix: gcs://my-bucket/quorum

# Nothing is shared except the source code.
shared-fs-usage: none

# Project and region.
googlebatch-project: my-project
googlebatch-region: europe-west1
storage-gcs-project: my-project

# The image with envs/requirements.txt installed.
container-image: my-registry/quorum:latest

default-resources:
  # To give GPUs to the jobs that train or apply a network, set this to 1.
  gpus_per_job: 0
  # A GPU model that the region offers.
  gpu_accelerator: nvidia-tesla-t4

# Restart preempted machines, with more memory and time.
retries: 2

# Continue with other shards and folds if one fails.
keep-going: true

# profiles/default/config.yaml explains these two.
scheduler: greedy
rerun-triggers: [mtime, params, input, code]

# These rules run on one machine per shard, because they share large files.
groups:
  simulate_images: "{shard}"
  download_images: "{shard}"
  check_images: "{shard}"
  make_samples: "{shard}"
  build_consensus: "{shard}"
  # The same for the study of the paper recipe2021.
  recipe2021_download_images: "{shard}"
  recipe2021_check_images: "{shard}"
  recipe2021_make_samples: "{shard}"
  recipe2021_build_consensus: "{shard}"
