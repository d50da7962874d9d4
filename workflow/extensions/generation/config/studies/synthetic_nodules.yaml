# Make nodules from a radiological description: by a flow and by a GAN, each judged by a network
# that predicts their ratings. A third generator learns from a tenth of the patients, for
# few_nodules.yaml. One fold; a download of 0.2 GB.
#   make run ARGS="--configfile workflow/extensions/generation/config/studies/synthetic_nodules.yaml"
pathvars:
  results: results/studies/synthetic_nodules

source:
  kind: node21
  published_split: true

select_nodules:
  min_annotations: 3
  num_patients: null

split_patients:
  test_fraction: 0.0

# The report's first page shows the last one.
experiments: [synthetic_few, synthetic_nodules_gan, synthetic_nodules]
run_folds: [0]
