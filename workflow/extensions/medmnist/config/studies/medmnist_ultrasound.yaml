# Breast ultrasound, malignant or not: the 780 images of BreastMNIST.
# It downloads its images, which have 28 x 28 pixels: for teaching and experiments, not for clinical use.
#   quorum train --study medmnist_ultrasound
pathvars:
  results: results/studies/medmnist_ultrasound

source:
  kind: medmnist
  set: breastmnist

plan_shards:
  num_shards: 2

make_samples:
  spacing_mm: null
  shape_vox: null

train_model:
  budget: 1

experiments: [classes]
