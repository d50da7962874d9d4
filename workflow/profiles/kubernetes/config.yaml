# The pipeline on Kubernetes: snakemake --workflow-profile workflow/profiles/kubernetes
# Needs: pip install snakemake-executor-plugin-kubernetes snakemake-storage-plugin-s3, a working
# kubectl, a bucket, and an OCI image in a registry that the pods can reach: python:3.14 with
# `pip install -r envs/requirements.txt -c envs/constraints.txt snakemake-storage-plugin-s3`.
# Tested with a dry run of the plugin 0.5.1, never on a cluster: see ../README.md.

# Submit to Kubernetes.
executor: kubernetes

# Maximum number of parallel jobs.
jobs: 100

# These limits enforce source.concurrent_shards; see profiles/default/config.yaml.
resources:
  download_share: 1000
  image_share: 1000

# Pods share no disk with this machine, so inputs and outputs go through a bucket.
default-storage-provider: s3

# Bucket and folder to use instead of this folder.
default-storage-prefix: s3://my-bucket/quorum

# Nothing is shared except the source code.
shared-fs-usage: none

# The image with envs/requirements.txt installed.
container-image: my-registry/quorum:latest

default-resources:
  # The plugin (0.5.1) needs the manufacturer even for jobs that request 0 GPUs.
  gpu_manufacturer: nvidia
  # To give GPUs to the jobs that train or apply a network, set this to 1.
  gpus_per_job: 0

# Restart preempted pods, with more memory and time.
retries: 2

# Continue with other shards and folds if one fails.
keep-going: true

# profiles/default/config.yaml explains these two.
scheduler: greedy
rerun-triggers: [mtime, params, input, code]

# These rules run in one pod per shard, because they share large files.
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
