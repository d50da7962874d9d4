# Run the pipeline on a SLURM cluster: quorum train --workflow-profile workflow/profiles/slurm
# docs/guides/slurm.md explains the setup.

# ---- Your site. Usually, only the two partitions need editing; `sinfo` lists them. ----

default-resources:
  # The partition for jobs that need no GPU.
  slurm_partition: cpu
  # The partition for jobs that train or apply a network.
  gpu_partition: gpu
  # If the cluster has no GPUs, set this to 0.
  gpus_per_job: 1

  # If your site requires an account or a quality of service:
  # slurm_account: my_account
  # qos: normal
  # If GPU jobs need different ones:
  # gpu_account: my_gpu_account
  # gpu_qos: gpu
  # To choose among several kinds of GPU, use the one line that your site documents:
  # gpu_type: a100          # sbatch --gpus=a100:1
  # gpu_gres: gpu:a100:1    # sbatch --gres=gpu:a100:1
  # gpu_constraint: a100    # sbatch --constraint=a100
  # If your site limits a job's time more than its partitions and QOS do [min]:
  # max_runtime: 480
  # The speed from which a planned training's time is estimated [10^9 operations per second]:
  # training_gflop_per_s: 45000

# If the cluster has no accounting, so that `sacct` doesn't work:
# slurm-no-account: true

# ---- The rest is the same on every cluster. ----

# Submit jobs to SLURM. Small rules and downloads run where Snakemake does, on `local-cores` cores.
executor: slurm
local-cores: 2

# The maximum number of queued and running jobs.
jobs: 100

# These rules run as one job per shard, because they share large files that are then deleted.
groups:
  simulate_images: "{shard}"
  check_images: "{shard}"
  make_samples: "{shard}"
  build_consensus: "{shard}"

# A failed job is retried with more memory and time. Training resumes from its last checkpoint.
retries: 2

# SLURM itself requeues jobs after preemption or a node failure. Without this line, Snakemake would
# wait forever for preempted jobs. A training also requeues itself before its time limit.
slurm-requeue: true

# `sacct` also works on clusters with accounting, except that version 2.8.0 of the executor doesn't
# recognise its "CANCELLED by 0" after a scancel.
slurm-status-command: squeue

# The time between submitting a job and the first check of its state [s].
slurm-init-seconds-before-status-checks: 20

# The maximum delay until files from other nodes appear on the shared file system [s].
latency-wait: 60

# Remake the incomplete outputs of a killed run.
rerun-incomplete: true

# If one shard or fold fails, continue with the others.
keep-going: true

# profiles/default/config.yaml explains these three.
resources:
  download_share: 1000
  image_share: 1000
scheduler: greedy
rerun-triggers: [mtime, params, input, code]
