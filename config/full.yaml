# The full training on your own images, for a GPU: their own resolution, all folds, many steps.
#   make run DATA=my_folder ARGS="--configfile config/full.yaml"
make_samples:
  max_megavoxels: null

train_model:
  max_steps: 20000
  validate_every_steps: 500

run_folds: [0, 1, 2, 3, 4]
