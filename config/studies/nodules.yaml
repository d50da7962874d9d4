# Real CT on a laptop: LIDC-IDRI's nodules of four readers in NODE21's cubes, a download of 0.2 GB,
# on the benchmark's frozen split.
#   quorum train --study nodules
# This trains one fold. For all, add: --config 'run_folds=[0, 1, 2, 3, 4]'
# The test set stays locked; docs/guides/benchmark.md shows how to open it.
pathvars:
  results: results/studies/nodules

source:
  kind: node21
  published_split: true

select_nodules:
  num_patients: null

train_model:
  max_steps: 2000
  validate_every_steps: 500
