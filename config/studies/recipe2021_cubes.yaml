# Quorum's original recipe, shortened for a CPU: fold 0 of the study nodules, a download of 0.2 GB.
# It trains for 7 minutes on a core with bf16, and for half an hour on an older one. It learns
# the 50 % consensus; for STAPLE as the ground truth, add: --config consensus=staple
#   quorum train --study recipe2021_cubes
# For all 20,000 steps, on a GPU, add: --config 'experiments=[recipe2021, threshold, ball]'
pathvars:
  results: results/studies/recipe2021_cubes

source:
  kind: node21
  published_split: true

select_nodules:
  num_patients: null

# For the default recipe, `unet`, if you add it to the experiments; as in nodules.yaml.
# The original's file replaces these.
train_model:
  target: soft
  max_steps: 2000
  validate_every_steps: 500

predict_samples:
  flips: false

experiments: [recipe2021_short, threshold, ball]
