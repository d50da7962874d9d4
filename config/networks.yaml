# Ten different networks on the real nodule volumes in $QUORUM_REAL_DATA, with the same split and a
# small budget: 600 steps of 8 crops, far from convergence. Compare them only with each other, not
# with fully trained networks (config/sample.yaml: 4000 steps).
#   quorum train --study networks
pathvars:
  results: results/studies/networks

source:
  kind: local
  root: $QUORUM_REAL_DATA
  volumes: lidc-vois/volumes.csv

select_nodules:
  min_annotations: 3
  num_patients: null

plan_shards:
  num_shards: 8

# End slices are hidden at random, because the coverage of a cut-out gives the nodule's extent away.
train_model:
  network: {channels: [16, 32, 64, 128], norm: instance, num_res_units: 2}
  target: soft
  max_hidden_end_slices: 2
  batch_size: 8
  max_steps: 600
  validate_every_steps: 200

predict_samples:
  click_offsets_mm: [0]

experiments:
  - threshold
  - coverage_ellipsoid
  - coverage_threshold
  - unet3d_coverage
  - unet3d
  - deeplabv3
  - pspnet
  - hrnet
  - transfuse
  - octave_unet
  - normalized_inputs
  - attention_unet
  - segresnet
  - position_unet
