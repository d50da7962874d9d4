# Breast ultrasound, normal or with a benign or malignant tumour: BUSI. Callipers and letters drawn on
# the images would reveal the class, so they are hidden; `hides_marks: false` shows their effect.
# Get it at https://scholar.cu.edu.eg/?q=afahmy/pages/dataset, and unpack it into data/busi.
#   quorum train --study ultrasound
pathvars:
  results: results/studies/ultrasound

source:
  kind: ultrasound
  root: data/busi

make_samples:
  spacing_mm: null
  shape_vox: null

plan_shards:
  num_shards: 2

# Few folds and no test set, so that a small part of the collection is enough to try it.
split_patients:
  test_fraction: 0.0
  num_folds: 3

train_model:
  budget: 1
  # A linear probe, as for a folder of images. To fine-tune a network instead, set this to 0.
  fine_tuning_budget: null

experiments: [classes]
run_folds: [0, 1, 2]
