# Quorum's original recipe on all 897 nodules of LIDC-IDRI that four readers marked, in five folds; for a
# GPU. Downloaded a few shards at a time (71 GB). It also scores the patients that the study lidc locks
# away, so don't tune anything on it.
#   quorum train --study recipe2021
pathvars:
  results: results/studies/recipe2021

source:
  kind: idc
  disk_budget_gb: 20

select_nodules:
  min_annotations: 4
  max_annotations: 4
  num_patients: null

make_samples:
  spacing_mm: [1.0, 1.0, 1.0]
  shape_vox: [40, 80, 80]

consensus: majority

plan_shards:
  num_shards: 32

split_patients:
  test_fraction: 0.0

# The original has no test-time flips.
predict_samples:
  flips: false

experiments: [recipe2021, threshold, ball]
run_folds: [0, 1, 2, 3, 4]
