# A folder of your own images. Settings that are auto are chosen from the images.
#   quorum train --data my_folder
# Results are in results/studies, in a folder of the same name. The experiments are unet if there are
# masks, and classes if there are classes; for others, add --config 'experiments=[vnet]'.
# This is a first run of minutes; its report says how to train in full.
make_samples:
  max_megavoxels: 100
  shape_vox: null

# As in nnU-Net, a run trains on all folds but its own, whose score chooses nothing. There is no locked
# test set, unless the folder has one, or you set test_fraction.
split_patients:
  test_fraction: 0

train_model:
  has_validation_fold: false
  network: {name: compact_unet, channels: [16, 32, 48, 64], strides: auto}
  flip_axes: [y, x]
  crop_vox: auto
  training_crop_vox: null
  max_shift_vox: auto
  hu_window: auto
  intensity: {max_shift_hu: auto, max_scale: 0.1, noise_hu: auto}
  batch_size: auto
  max_steps: 400
  validate_every_steps: 200
  optimizer: {name: muon}
