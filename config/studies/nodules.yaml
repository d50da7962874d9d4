# Real CT on a laptop: LIDC-IDRI's nodules of four readers in NODE21's cubes, a download of 0.2 GB,
# on a frozen split.
#   quorum train --study nodules
# This trains one fold. For all, add: --config 'run_folds=[0, 1, 2, 3, 4]'
# The test set stays locked; docs/explanations/benchmarks.md shows how to open it.
pathvars:
  results: results/studies/nodules

source:
  kind: node21
  published_split: true

# Filter: the nodules that all four readers marked, of all patients.
select_nodules:
  min_annotations: 4
  max_annotations: 4
  num_patients: null

# Cubes of 1 mm voxels around each nodule, along z, y and x.
make_samples:
  spacing_mm: [1.0, 1.0, 1.0]
  shape_vox: [40, 80, 80]

# Consensus: models are scored against what at least two of the four readers labelled.
consensus: majority

train_model:
  target: soft  # the fraction of readers who labelled each voxel
  max_steps: 2000
  validate_every_steps: 500
