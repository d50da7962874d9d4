# Seven kinds of skin lesions: the 10,015 dermatoscopic images of DermaMNIST (CC BY-NC 4.0).
# One lesion can be in several images, and so in several parts of the split: scores are optimistic.
# It downloads its images, which have 28 x 28 pixels: for teaching and experiments, not for clinical use.
#   quorum train --study medmnist_skin
pathvars:
  results: results/studies/medmnist_skin

source:
  kind: medmnist
  set: dermamnist

plan_shards:
  num_shards: 2

make_samples:
  spacing_mm: null
  shape_vox: null

train_model:
  budget: 1

experiments: [classes]
