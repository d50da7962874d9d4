# Chest X-rays, normal or abnormal: ChestX-ray14, split by patient. Get its table and all or some of its
# images at https://nihcc.app.box.com/v/ChestXray-NIHCC, and unpack them into data/chestxray14.
#   quorum train --study chest_xray
# To use its official split and its 14 findings, add:
#   --config 'source={published_split: true}' 'experiments=[findings]'
pathvars:
  results: results/studies/chest_xray

source:
  kind: chest_xray
  root: data/chestxray14
  published_split: false

plan_shards:
  num_shards: 2

make_samples:
  spacing_mm: null
  shape_vox: null

train_model:
  budget: 1

experiments: [classes]
