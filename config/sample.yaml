# The real nodule volumes in $QUORUM_REAL_DATA, from images to report; about an hour on 2 cores.
#   quorum train --study sample
pathvars:
  results: results/studies/sample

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
# Learning the fraction of readers per voxel instead of their vote raised validation Dice by 0.011.
train_model:
  network: {channels: [16, 32, 64, 128], norm: instance, num_res_units: 2}
  target: soft
  max_hidden_end_slices: 2
  batch_size: 8
  max_steps: 4000
  validate_every_steps: 400
  ema_decay: 0.995

experiments: [threshold, ball, coverage_ellipsoid, coverage_threshold, unet3d_coverage, unet3d]
