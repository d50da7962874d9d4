# Quorum's original recipe versus its default, on a CPU: fold 0 of the study nodules, a download of 0.2 GB.
# The original takes 7 minutes on a core with bf16, and an estimated half hour on an older one. It learns
# the 50 % consensus; for STAPLE as the ground truth, add: --config consensus=staple
#   quorum train --study recipe2021_cubes
pathvars:
  results: results/studies/recipe2021_cubes

source:
  kind: node21
  published_split: true

select_nodules:
  num_patients: null

# The default recipe, as in nodules.yaml. The original's file replaces these.
train_model:
  target: soft
  max_steps: 2000
  validate_every_steps: 500

predict_samples:
  flips: false

experiments: [unet, recipe2021_short]
