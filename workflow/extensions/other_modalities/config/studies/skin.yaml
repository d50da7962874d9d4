# Diagnosis of skin lesions from a photograph and the patient's age, sex and body site: HAM10000. Get its
# images and metadata at https://doi.org/10.7910/DVN/DBW86T, and unpack them into data/ham10000.
#   quorum train --study skin
pathvars:
  results: results/studies/skin

source:
  kind: skin
  root: data/ham10000

plan_shards:
  num_shards: 2

make_samples:
  spacing_mm: null
  shape_vox: null

split_patients:
  test_fraction: 0.0
  num_folds: 3

train_model:
  budget: 1

experiments: [lesion]
run_folds: [0, 1, 2]
