# The pipeline on Kubernetes: snakemake --workflow-profile workflow/profiles/kubernetes
# Needs: pip install snakemake-executor-plugin-kubernetes snakemake-storage-plugin-s3, a working
# kubectl, a bucket, and an OCI image in a registry that the pods can reach: python:3.11 with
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

# GPUs by rule. The plugin (0.5.1) needs the manufacturer for each rule with `gpu`, even if it is 0
# (the rules' default, which uses CPUs). To use GPUs, uncomment `gpu: 1`.
set-resources:
  # Training: hours on one GPU.
  train_model: &training
    gpu_manufacturer: nvidia
    # gpu: 1
  # Prediction: minutes on one GPU.
  predict_samples: &prediction
    gpu_manufacturer: nvidia
    # gpu: 1
  score_experiment:
    gpu_manufacturer: nvidia
    # gpu: 1
  score_external_model:
    gpu_manufacturer: nvidia
    # gpu: 1
  # Papers that train a network.
  train_paper_network:
    gpu_manufacturer: nvidia
    # gpu: 1
  # nnU-Net, if enabled: hours on one GPU.
  train_nnunet:
    gpu_manufacturer: nvidia
    # gpu: 1
  # The extensions' rules.
  infer_membership:
    gpu_manufacturer: nvidia
    # gpu: 1
  generate_nodules:
    gpu_manufacturer: nvidia
    # gpu: 1
  search_skips:
    gpu_manufacturer: nvidia
  # The rules of included studies have a prefix: `needed_`, or the name of the paper.
  needed_train_model: *training
  needed_predict_samples: *prediction
  needed_score_experiment: *prediction
  needed_generate_nodules: *prediction
  needed_needed_train_model: *training
  needed_needed_score_experiment: *prediction
  needed_needed_needed_train_model: *training
  needed_needed_needed_score_experiment: *prediction
  luna16_train_model: *training
  luna16_score_experiment: *prediction
  recipe2021_train_model: *training
  recipe2021_predict_samples: *prediction
    # gpu: 1

# Restart preempted pods, with more memory and time.
retries: 2

# Continue with other shards and folds if one fails.
keep-going: true

# An upgrade repeats no download; see profiles/default/config.yaml.
rerun-triggers: [mtime, params, input]

# These rules run in one pod per shard, because they share large files.
groups:
  simulate_images: "{shard}"
  download_images: "{shard}"
  check_images: "{shard}"
  make_samples: "{shard}"
  # The same for included studies.
  needed_download_images: "{shard}"
  needed_check_images: "{shard}"
  needed_make_samples: "{shard}"
  needed_needed_download_images: "{shard}"
  needed_needed_check_images: "{shard}"
  needed_needed_make_samples: "{shard}"
  needed_needed_needed_download_images: "{shard}"
  needed_needed_needed_check_images: "{shard}"
  needed_needed_needed_make_samples: "{shard}"
  recipe2021_download_images: "{shard}"
  recipe2021_check_images: "{shard}"
  recipe2021_make_samples: "{shard}"
