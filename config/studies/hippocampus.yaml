# The hippocampus in MR: the Medical Segmentation Decathlon's 260 volumes (28 MB), in nnU-Net's five folds.
#   quorum train --study hippocampus
# The recipe is planned as for a folder of your own. For a single fold, add: --config 'run_folds=[0]'
pathvars:
  results: results/studies/hippocampus

source:
  kind: hippocampus

# The published scores are those of exactly these folds.
keeps_duplicates: true

plan_shards:
  num_shards: 2

experiments: [unet]
run_folds: [0, 1, 2, 3, 4]
