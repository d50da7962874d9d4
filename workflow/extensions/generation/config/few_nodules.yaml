# What are generated nodules worth? A detector learns from the nodules of a tenth of the patients, with and
# without generated ones, and from all others. It needs files of your own in data/pasting: cut-out
# nodules of LIDC-IDRI, listed in lidc-vois/volumes.csv (see docs/guides/public-data.md), and at least two
# patients' whole series in lidc-dicom, one folder each. painted_nodules.yaml runs first, with its download.
#   make run ARGS="--configfile workflow/extensions/generation/config/few_nodules.yaml"
pathvars:
  results: results/studies/few_nodules

needs: {pasted_nodules: workflow/extensions/generation/config/painted_nodules.yaml}

source:
  kind: pasted_nodules
  root: data/pasting
  volumes: lidc-vois/volumes.csv
  lungs: lidc-dicom/*
  generated: results/studies/painted_nodules/paint_nodules/painted_few/fold0_seed0

plan_shards:
  num_shards: 2

make_samples:
  spacing_mm: [2, 2, 2]
  shape_vox: null

split_patients:
  test_fraction: 0.0
  num_folds: 2

train_model:
  has_validation_fold: false

experiments: [few_nodules]
run_folds: [0]
