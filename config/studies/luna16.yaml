# Find nodules in LUNA16's 888 scans, on the challenge's own ten folds; for a GPU. Get subset0.zip to
# subset9.zip and evaluationScript.zip (67 GB) at https://luna16.grand-challenge.org/Download, and
# unpack them into data/luna16.
#   quorum train --study luna16
# Its report counts candidates on non-nodules and on nodules below 3 mm as false, which the challenge
# doesn't. For the challenge's own score:
#   snakemake --cores 2 reproduce_papers --config 'papers=[luna16]'
pathvars:
  results: results/studies/luna16

source:
  kind: luna16
  root: data/luna16

# The published scores are those of exactly these folds.
keeps_duplicates: true

plan_shards:
  num_shards: 32

make_samples:
  spacing_mm: [2, 2, 2]
  shape_vox: null

split_patients:
  test_fraction: 0.0
  num_folds: 10

# Each run trains on nine subsets, and keeps its last weights.
train_model:
  has_validation_fold: false
  max_steps: 60000

experiments: [luna16_detection]
run_folds: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]
