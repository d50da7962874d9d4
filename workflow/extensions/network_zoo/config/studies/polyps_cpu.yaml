# The study `polyps` with smaller images, for about two hours of a CPU with bf16. Get the training and the
# test data at https://github.com/DengPingFan/PraNet, and unpack them into data/polyps, as TrainDataset
# and TestDataset. This trains both models, and scores them on the test sets:
#   snakemake --cores 2 reproduce_papers --config 'papers=[zhang2021_cpu]'
pathvars:
  results: results/studies/polyps_cpu

source:
  kind: pranet
  root: data/polyps
  side_px: 224

make_samples:
  shape_vox: null
  # The images have no spacing, so this is one pixel of the resized ones.
  spacing_mm: [1, 1, 1]

# The bundle has no validation images, so each run trains on all, and keeps its last weights.
split_patients:
  test_fraction: 0
train_model:
  has_validation_fold: false
  # The planner chooses whatever an experiment leaves open.
  budget: 1
run_folds: []

experiments: [polyps_transfuse_cpu, polyps_default]
