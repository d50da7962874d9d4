# Lung tumours segmented by hand on chest CT: NSCLC-Radiomics, downloaded a few shards at a time (27 GB):
#   quorum train --study lung_tumours
# To start with some patients, or to use your own copy, add: --config 'source={root: my_folder}'
pathvars:
  results: results/studies/lung_tumours

source:
  kind: lung_tumours
  disk_budget_gb: 30

plan_shards:
  num_shards: 8

make_samples:
  spacing_mm: null
  shape_vox: null

train_model:
  budget: 1

experiments: [unet]
