# Defaults: phantom DICOM series, simulated from the real readers' outlines.
# All keys with meaning, unit, default and source: config/README.md.
pathvars:
  results: results
  logs: <results>/logs
  benchmarks: <results>/benchmarks

source:
  kind: phantom
  root: null
  volumes: null
  endpoint: null
  index: null
  keep_dicom: false
  concurrent_shards: 2
  disk_budget_gb: null

read_annotations:
  source: pylidc
  xml: null

group_annotations:
  method: pylidc

label_malignancy:
  diagnosis: null

summarize_agreement:
  bootstrap_resamples: 500
  seed: 0

select_nodules:
  min_annotations: 4
  max_annotations: 4
  min_diameter_mm: null
  max_diameter_mm: null
  max_slice_thickness_mm: null
  num_patients: 60
  patients: []
  held_out_in: null
  seed: 0

plan_shards:
  num_shards: 2

split_patients:
  test_fraction: 0.2
  num_folds: 5
  site: null
  seed: 0

simulate_images:
  noise_hu: 25.0
  seed: 0

check_images:
  max_spacing_deviation: 0.02
  max_tilt_deg: 0.5

make_samples:
  spacing_mm: [1, 1, 1]
  max_megavoxels: null
  shape_vox: [40, 80, 80]
  staple_padding_vox: 8

consensus: majority

# For a first run on a CPU, the training crop is smaller than in lidc.yaml, and the network narrower,
# without residual units; most studies of real images have two per level.
train_model:
  task: {name: segmentation}
  method: network
  inputs: image
  clinical: []
  network:
    name: unet3d
    channels: [8, 16, 32, 64]
    strides: [2, 2, 2]
    num_res_units: 0
    norm: batch
    dropout: 0.0
  start_from: {weights: null, sha256: null, frozen_steps: 0}
  target: majority
  losses: {dice: 1.0, cross_entropy: 1.0}
  crop_vox: [32, 64, 64]
  training_crop_vox: [24, 48, 48]
  hu_window: [-1000.0, 400.0]
  flip_axes: [y, x]
  max_shift_vox: [4, 8, 8]
  max_hidden_end_slices: 0
  intensity: {max_shift_hu: 50.0, max_scale: 0.1, noise_hu: 20.0}
  elastic: {max_displacement_vox: 0.0, grid_vox: 16}
  batch_size: 4
  accumulate_batches: 1
  max_steps: 400
  validate_every_steps: 300
  has_validation_fold: true
  training_patients: null
  training_samples: {}
  federated: {rounds: 0, proximal: 0.0, in_turn: false}
  privacy: {epsilon: null, delta: 0.0001, max_norm: 1.0}
  checkpoint_every_steps: 100
  patience_validations: null
  optimizer: {name: adamw, learning_rate: 0.003, weight_decay: 0.01, momentum: 0.99}
  schedule: {name: cosine, warmup_steps: 30}
  max_gradient_norm: 12.0
  ema_decay: 0.99
  postprocess: [component, holes]
  chosen_against: others
  speed: {precision: auto, is_channels_last: auto, is_compiled: auto}
  is_deterministic: false

predict_samples:
  click_offsets_mm: [0, 2, 4, 8]
  flips: true
  seed: 0

explain_predictions:
  num_nodules: 2
  methods: [grad_cam, cam, occlusion, prototypes]
  patch_vox: [8, 8, 8]
  seed: 0

write_report:
  max_viewer_nodules: 1000

search_skips:
  num_steps: 300
  population: 12
  generations: 6
  num_scored_nodules: 32

train_nnunet:
  schedules: []
  inputs: [cubes]
  epochs: 5
  iterations_per_epoch: 50
  batch_size: 2

compare_experiments:
  bootstrap_resamples: 2000
  seed: 0

compare_with_readers:
  opens_test_set: false

experiments: [threshold, ball, unet3d]
run_folds: [0]
seeds: [0]
final_models: []

needs: {}
