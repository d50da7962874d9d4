# Eight different networks on LIDC-IDRI's nodules (a download of 0.2 GB), with the same split and a small
# budget: 600 steps of 8 crops, far from convergence. Compare them only with each other, not with fully
# trained networks (config/studies/nodules.yaml: 2000 steps).
#   quorum train --study networks
pathvars:
  results: results/studies/networks

source:
  kind: node21
  published_split: true

select_nodules:
  min_annotations: 3
  num_patients: null
split_patients:
  test_fraction: 0.0

train_model:
  network: {name: strided_unet, channels: [16, 32, 64, 128]}
  target: soft
  batch_size: 8
  max_steps: 600
  validate_every_steps: 200

predict_samples:
  click_offsets_mm: [0]

experiments:
  - threshold
  - strided_unet
  - deeplabv3
  - pspnet
  - hrnet
  - octave_unet
  - attention_unet
  - segresnet
  - position_unet
