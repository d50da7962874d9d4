# The full training on your own images, for a GPU: nnU-Net's network, crops and 250,000 steps, and all folds.
#   quorum train --data my_folder --study full
# Results are in results/studies/my_folder_full, apart from those of the first run.
# To fill a larger GPU, add: --config 'train_model={gpu_memory_gb: 24}'
train_model:
  budget: 50000
  gpu_memory_gb: 8

run_folds: all
