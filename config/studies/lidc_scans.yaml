# Find nodules in whole scans of LIDC-IDRI, compared with the radiologists; downloaded a few shards at a time
# (128 GB). It needs a GPU, and is sized to reach a CPM of 0.93. NOT YET RUN: that is an aim, not a result.
#   quorum train --study lidc_scans
# For LUNA16's scans, reference and ten folds, see luna16.yaml.
pathvars:
  results: results/studies/lidc_scans

source:
  kind: lidc_scans
  spacing_mm: 1
  # The samples alone take up to 28 GB.
  disk_budget_gb: 45

plan_shards:
  num_shards: 32

make_samples:
  spacing_mm: [1, 1, 1]
  shape_vox: null

split_patients:
  test_fraction: 0.0

train_model:
  has_validation_fold: false

experiments: [large_detection]
final_models: [large_detection]
run_folds: [0, 1, 2, 3, 4]
