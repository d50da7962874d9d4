# What are generated nodules worth? A detector learns from the nodules of a tenth of the patients, with and
# without generated ones, and from all others. It can't download its files. Get LIDC-IDRI at
# https://doi.org/10.7937/k9/tcia.2015.lo9ql9sx, put at least two patients' series into
# data/pasting/lidc-dicom, and cut its nodules out into data/pasting/lidc-vois: see "Nodules to paste" in
# docs/guides/public-data.md. painted_nodules.yaml runs first, with its download.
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
