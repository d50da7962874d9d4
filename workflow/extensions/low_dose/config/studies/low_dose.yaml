# How much does a low dose impair detection, and does denoising help? A detector reads held-out phantom
# lungs at full dose, at low dose and restored.
#   make run ARGS="--configfile workflow/extensions/low_dose/config/studies/low_dose.yaml"
# To see how suspicious the nodules look, first train a network for ratings on phantoms, and name its model.pt
# as task.rater in ../experiments/restored.yaml:
#   make run ARGS="results/train_model/rating/fold0_seed0/model.pt"
pathvars:
  results: results/studies/low_dose

source:
  kind: low_dose
  dose: 0.002

plan_shards:
  num_shards: 4

make_samples:
  spacing_mm: [2, 2, 2]
  shape_vox: null

split_patients:
  test_fraction: 0.0
  num_folds: 2

train_model:
  has_validation_fold: false

experiments: [centre_map, restored]
run_folds: [0]
