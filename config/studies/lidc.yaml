# All nodules of LIDC-IDRI that four readers marked, in five folds with three seeds, downloaded a few
# shards at a time:
#   quorum train --study lidc
# To use your own copy, add: --config 'source={root: /path/to/LIDC-IDRI}'
# The test set stays locked. For the verdict on it, once the recipe is final, run again with:
#   --config 'judge_fifth_reader={opens_test_set: true}'
pathvars:
  results: results/studies/lidc

source:
  kind: idc
  disk_budget_gb: 20

# Filter: the nodules that all four readers marked, of all patients.
select_nodules:
  min_annotations: 4
  max_annotations: 4
  num_patients: null

# Cubes of 1 mm voxels around each nodule, along z, y and x.
make_samples:
  spacing_mm: [1.0, 1.0, 1.0]
  shape_vox: [40, 80, 80]

# Consensus: models are scored against what at least two of the four readers labelled.
consensus: majority

plan_shards:
  num_shards: 32

# The recipe of the study nodules, on which it was measured: the compact U-Net with its own defaults.
train_model:
  target: soft  # the fraction of readers who labelled each voxel
  max_steps: 2000
  validate_every_steps: 500

run_folds: [0, 1, 2, 3, 4]
seeds: [0, 1, 2]
