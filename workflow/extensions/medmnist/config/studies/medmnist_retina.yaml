# Five grades of diabetic retinopathy: the 1,600 fundus photographs of RetinaMNIST.
# It downloads its images, which have 28 x 28 pixels: for teaching and experiments, not for clinical use.
#   quorum train --study medmnist_retina
pathvars:
  results: results/studies/medmnist_retina

source:
  kind: medmnist
  set: retinamnist

plan_shards:
  num_shards: 2

make_samples:
  spacing_mm: null
  shape_vox: null

train_model:
  budget: 1

experiments: [classes]
