# Brain tumours in four MR channels, as three nested regions: UPENN-GBM, downloaded a few shards at a
# time (48 GB):
#   quorum train --study brain
# To use your own copy, or the NIfTI files of BraTS, add: --config 'source={root: my_folder}'
pathvars:
  results: results/studies/brain

source:
  kind: brain
  disk_budget_gb: 30

plan_shards:
  num_shards: 40

make_samples:
  spacing_mm: null
  shape_vox: null

train_model:
  budget: 1

experiments: [unet]
