# The pipeline on a SLURM cluster: snakemake --workflow-profile workflow/profiles/slurm
# See README.md in this folder. Only the first part depends on your site.

# ---- The site: partitions, account, QoS, GPUs ----

# Defaults for all jobs, unless set by rule below. Memory and time can only be set by rule.
default-resources:
  # The partition, as listed by `sinfo`.
  slurm_partition: cpu
  # The account to charge, if your site requires one (default: SLURM's default account).
  # slurm_account: my_account
  # The quality of service, if your site requires one.
  # qos: normal

# Rules that can use a GPU.
set-resources:
  # Training: partition and GPUs. For a cluster without GPUs: `gpu: 0` and a CPU partition.
  train_model: &training
    slurm_partition: gpu
    gpu: 1
    # Memory [MB] and time [min], instead of the rule's. `attempt` is 1, then 2 for the first retry.
    # mem_mb: 16000 * attempt
    # runtime: min(240 * attempt, 480)
    # The GPU model, if a partition has several (`scontrol show node`, Gres=gpu:MODEL:N).
    # gpu_model: a100
    # If your site needs --gres instead of --gpus: this line, and `gpu: 0` above.
    # gres: gpu:1
    # Several GPUs on one node: `gpu: 4`. Several nodes: these lines, where `gpu` and `tasks` are the
    # total number of GPUs (here two nodes with four each, so `gpu: 8`).
    # mpi: srun
    # nodes: 2
    # tasks: 8
    # tasks_per_gpu: 1
  # Prediction: minutes on one GPU, with the same options.
  predict_samples: &one_gpu
    slurm_partition: gpu
    gpu: 1
  # The same for other tasks than segmentation: a detector needs hours of CPU for 1,000 scans.
  score_experiment: *one_gpu
  # Models that were trained elsewhere.
  score_external_model: *one_gpu
  # nnU-Net, if enabled: hours on one GPU.
  train_nnunet: *one_gpu
  # Papers that train a network: minutes to a day on one GPU. The others ask for none.
  train_paper_network: *one_gpu
  # The extensions' rules.
  infer_membership: *one_gpu
  generate_nodules: *one_gpu
  search_skips: *one_gpu
  # The rules of included studies have a prefix: `needed_`, or the name of the paper.
  needed_train_model: *training
  needed_predict_samples: *one_gpu
  needed_score_experiment: *one_gpu
  needed_generate_nodules: *one_gpu
  needed_needed_train_model: *training
  needed_needed_score_experiment: *one_gpu
  needed_needed_needed_train_model: *training
  needed_needed_needed_score_experiment: *one_gpu
  luna16_train_model: *training
  luna16_score_experiment: *one_gpu
  recipe2021_train_model: *training
  recipe2021_predict_samples: *one_gpu
  # Heat maps and a cohort's scans take CPUs. To give them GPUs:
  # explain_predictions: *one_gpu
  # read_scans: *one_gpu  # needs the package onnxruntime-gpu
  # For downloads on a transfer partition; see `groups` below.
  # download_images:
  #   slurm_partition: transfer

# The rules of a group run as one job per shard, because they share large files that are then deleted.
groups:
  simulate_images: "{shard}"
  check_images: "{shard}"
  make_samples: "{shard}"
  # The same for included studies.
  needed_check_images: "{shard}"
  needed_make_samples: "{shard}"
  needed_needed_check_images: "{shard}"
  needed_needed_make_samples: "{shard}"
  needed_needed_needed_check_images: "{shard}"
  needed_needed_needed_make_samples: "{shard}"
  recipe2021_check_images: "{shard}"
  recipe2021_make_samples: "{shard}"
  # Downloads run on the head node, so that no other node needs a network. To submit them instead,
  # to a transfer partition:
  # download_images: "download_{shard}"
  # Or, if all nodes have a network:
  # download_images: "{shard}"

# CPU cores per training, for the processes that stream samples if they don't fit into memory.
set-threads:
  train_model: &training_threads 2
  needed_train_model: *training_threads
  needed_needed_train_model: *training_threads
  needed_needed_needed_train_model: *training_threads
  luna16_train_model: *training_threads
  recipe2021_train_model: *training_threads

# How to check whether a job has ended. `sacct` also works on clusters with accounting, except that
# version 2.8.0 of the executor doesn't recognise its "CANCELLED by 0" after a scancel.
slurm-status-command: squeue

# For clusters without accounting.
# slurm-no-account: true

# Submit the jobs of a rule as an array (one sbatch). Groups of rules stay separate jobs.
# slurm-array-jobs: all

# Choose partitions by the limits in this file, instead of the names above.
# slurm-partition-config: workflow/profiles/slurm/partitions.yaml

# ---- The same on every cluster ----

# Submit to SLURM, except for small rules marked `localrule`.
executor: slurm

# Maximum number of queued and running jobs.
jobs: 100

# These limits enforce source.concurrent_shards; see profiles/default/config.yaml.
resources:
  download_share: 1000
  image_share: 1000

# Cores of the head node for the small rules and the downloads.
local-cores: 2

# Failed jobs are retried with more memory and time (`attempt`); training resumes from its last
# checkpoint.
retries: 2

# SLURM itself requeues jobs after preemption or a node failure, with the same id. Without this line,
# Snakemake would wait forever for preempted jobs.
slurm-requeue: true

# Maximum delay until files from other nodes appear on the shared file system [s].
latency-wait: 60

# Time between submitting a job and the first check of its state [s].
slurm-init-seconds-before-status-checks: 20

# Remake incomplete outputs of a killed run.
rerun-incomplete: true

# Continue with other shards and folds if one fails.
keep-going: true

# An upgrade repeats no download; see profiles/default/config.yaml.
rerun-triggers: [mtime, params, input]
