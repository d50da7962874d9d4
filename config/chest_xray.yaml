# Chest X-rays, normal or abnormal: 1,000 images of ChestX-ray14 at 64 x 64 pixels, only to test the
# software. Their published split has patients in several parts and would be refused, so patients are
# split here.
#   quorum train --study chest_xray
# For real results, download the whole collection. To use its official split and its 14 findings:
#   --config 'source={root: /data/chestxray14, published_split: true}' 'experiments=[findings]'
pathvars:
  results: results/studies/chest_xray

source:
  kind: chest_xray
  root: $QUORUM_REAL_DATA/chestxray14
  published_split: false

plan_shards:
  num_shards: 2

make_samples:
  spacing_mm: null
  shape_vox: null

train_model:
  crop_vox: auto
  training_crop_vox: null
  max_shift_vox: auto
  hu_window: auto
  intensity: {max_shift_hu: auto, max_scale: 0.1, noise_hu: auto}
  flip_axes: [x]
  batch_size: auto

experiments: [classes]
