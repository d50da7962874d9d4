# Chest X-rays of children, with or without pneumonia: the 5,856 images of PneumoniaMNIST.
# It downloads its images, which have 28 x 28 pixels: for teaching and experiments, not for clinical use.
#   quorum train --study medmnist_xray
pathvars:
  results: results/studies/medmnist_xray

source:
  kind: medmnist
  set: pneumoniamnist

plan_shards:
  num_shards: 2

make_samples:
  spacing_mm: null
  shape_vox: null

train_model:
  budget: 1

experiments: [classes]
