# The resolved settings of the networks in the papers' studies, by study and experiment.
luna16/luna16_detection:
  spacing_mm: [2.0, 2.0, 2.0]
  task: {name: detection, stage: 1, varies_crops: true, screened_crops: 4, mined_crops: 1}
  budget: null
  gpu_memory_gb: 8.0
  fine_tuning_budget: 0
  activation: sigmoid
  max_translation: 0.0
  lesion_crop_share: 0.0
  largest_component: []
  try_largest_component: []
  method: network
  inputs: image
  clinical: []
  network:
    name: centre_map
    dimensions: 3
    channels: [16, 32, 48]
  start_from: {study: null, weights: null, sha256: null, frozen_steps: 0}
  target: consensus
  losses:
    cross_entropy: {weight: 1.0, balancing_exponent: 0.6, balanced_share: 0.7}
    dice: {weight: 1.0, smoothing: 1.0e-05}
  crop_vox: [40, 40, 40]
  training_crop_vox: null
  intensity_window: [-1000.0, 150.0]
  flip_axes: [z, y, x]
  max_shift_vox: [0, 0, 0]
  max_hidden_end_slices: 0
  intensity: {max_shift: 30.0, max_scale: 0.05, noise_std: 4.0}
  elastic: {max_displacement_vox: 0.0, grid_vox: 16}
  rotation:
    probability: 0.0
    max_angle_deg: [30.0, 30.0, 30.0]
  scaling:
    probability: 0.0
    field_of_view: [0.7, 1.4]
  blur:
    probability: 0.0
    sigma_vox: [0.5, 1.0]
  low_resolution:
    probability: 0.0
    resolution: [0.5, 1.0]
  bias_field: {probability: 0.0, log_std: 0.2}
  channel_contrast: {probability: 0.0, max_gain: 1.5, max_offset: 0.05}
  channel_dropout: {probability: 0.0, missing_share: 0.75}
  gamma:
    probability: 0.0
    exponent: [0.7, 1.5]
    inverted_share: 0.25
  transforms: []
  batch_size: 4
  accumulate_batches: 1
  max_steps: 60000
  validate_every_steps: 60000
  has_validation_fold: false
  training_patients: null
  training_samples: {}
  strategy: null
  checkpoint_every_steps: 100
  patience_validations: null
  optimizer: {name: muon, learning_rate: 0.005, weight_decay: 0.1, momentum: 0.99, betas: [0.9, 0.999]}
  schedule: {name: cosine, warmup_steps: 30, decay: 0.0}
  max_gradient_norm: 12.0
  ema_decay: 0.0
  postprocess: [component, holes]
  chosen_against: others
  speed: {precision: auto, is_channels_last: auto, is_compiled: auto}
  is_deterministic: false
  auto: []
recipe2021/recipe2021:
  spacing_mm: [1.0, 1.0, 1.0]
  task: {name: segmentation, downsampling: [1, 1, 1], favours_ground_glass: false, favours_hard_shapes: false}
  budget: null
  gpu_memory_gb: 8.0
  fine_tuning_budget: 0
  activation: sigmoid
  max_translation: 0.0
  lesion_crop_share: 0.0
  largest_component: []
  try_largest_component: []
  method: network
  inputs: image
  clinical: []
  network:
    name: strided_unet
    dimensions: 3
    channels: [32, 64, 128, 256]
    strides: [2, 2, 2]
    num_res_units: 2
    dropout: 0.0
    norm: instance
  start_from: {study: null, weights: null, sha256: null, frozen_steps: 0}
  target: consensus
  losses:
    cross_entropy: {weight: 1.0, balancing_exponent: 0.6, balanced_share: 0.7}
    dice: {weight: 1.0, smoothing: 1.0e-05}
  crop_vox: [32, 64, 64]
  training_crop_vox: null
  intensity_window: [-1000.0, 400.0]
  flip_axes: [y, x]
  max_shift_vox: [4, 8, 8]
  max_hidden_end_slices: 0
  intensity: {max_shift: 0.0, max_scale: 0.0, noise_std: 0.0}
  elastic: {max_displacement_vox: 0.0, grid_vox: 16}
  rotation:
    probability: 0.0
    max_angle_deg: [30.0, 30.0, 30.0]
  scaling:
    probability: 0.0
    field_of_view: [0.7, 1.4]
  blur:
    probability: 0.0
    sigma_vox: [0.5, 1.0]
  low_resolution:
    probability: 0.0
    resolution: [0.5, 1.0]
  bias_field: {probability: 0.0, log_std: 0.2}
  channel_contrast: {probability: 0.0, max_gain: 1.5, max_offset: 0.05}
  channel_dropout: {probability: 0.0, missing_share: 0.75}
  gamma:
    probability: 0.0
    exponent: [0.7, 1.5]
    inverted_share: 0.25
  transforms: []
  batch_size: 8
  accumulate_batches: 1
  max_steps: 20000
  validate_every_steps: 500
  has_validation_fold: true
  training_patients: null
  training_samples: {}
  strategy: null
  checkpoint_every_steps: 250
  patience_validations: null
  optimizer: {name: adamw, learning_rate: 0.003, weight_decay: 0.01, momentum: 0.99, betas: [0.9, 0.999]}
  schedule: {name: cosine, warmup_steps: 30, decay: 0.0}
  max_gradient_norm: 12.0
  ema_decay: 0.0
  postprocess: []
  chosen_against: others
  speed: {precision: auto, is_channels_last: auto, is_compiled: auto}
  is_deterministic: false
  auto: []
nuclei/bixnas_nuclei:
  spacing_mm: [1.0, 1.0, 1.0]
  max_shift_vox: [0, 0, 0]
  max_translation: 0.05
  flip_axes: [y, x]
  max_hidden_end_slices: 0
  rotation:
    probability: 1.0
    max_angle_deg: [5.0, 0.0, 0.0]
  scaling:
    probability: 1.0
    field_of_view: [0.833, 1.25]
  elastic: {max_displacement_vox: 0.0, grid_vox: 16}
  intensity: {max_shift: 0.0, max_scale: 0.0, noise_std: 0.0}
  blur:
    probability: 0.0
    sigma_vox: [0.5, 1.0]
  low_resolution:
    probability: 0.0
    resolution: [0.5, 1.0]
  gamma:
    probability: 0.0
    exponent: [0.7, 1.5]
    inverted_share: 0.25
  bias_field: {probability: 0.0, log_std: 0.2}
  channel_dropout: {probability: 0.0, missing_share: 0.75}
  channel_contrast: {probability: 0.0, max_gain: 1.5, max_offset: 0.05}
  budget: null
  fine_tuning_budget: 0.0
  gpu_memory_gb: 8.0
  task: {name: segmentation, downsampling: [1, 1, 1], favours_ground_glass: false, favours_hard_shapes: false}
  method: network
  inputs: image
  clinical: []
  network:
    name: bixnas
    dimensions: 3
    block_channels: 48
    full_size_channels: 32
    skips:
    - [stem, E1/2]
    - [E1/2, E1/4]
    - [E1/4, D1/16]
    - [E1/2, D1/4]
    - [D1/4, E2/2]
    - [D1/16, E2/2]
    - [E2/2, E2/4]
    - [D1/16, E2/4]
    - [E2/2, D2/4]
    - [E2/4, D2/4]
    - [D2/4, D2/2]
    - [D2/2, E3/4]
    - [E3/4, E3/8]
    - [E3/8, D3/16]
    - [D3/16, D3/8]
    - [E3/4, D3/8]
    - [D3/8, D3/4]
    - [E3/4, D3/4]
    - [D3/4, D3/2]
    shares_convolutions: true
    has_attention: false
  start_from: {study: null, weights: null, sha256: null, frozen_steps: 0}
  target: consensus
  activation: sigmoid
  losses:
    cross_entropy: {weight: 1.0, balancing_exponent: 0.6, balanced_share: 0.7}
  crop_vox: [1, 512, 512]
  training_crop_vox: null
  lesion_crop_share: 0.0
  intensity_window: [-255.0, 255.0]
  transforms: []
  batch_size: 2
  accumulate_batches: 1
  max_steps: 36000
  validate_every_steps: 3000
  has_validation_fold: false
  training_patients: null
  training_samples: {}
  strategy: null
  checkpoint_every_steps: 100
  patience_validations: null
  optimizer:
    name: adamw
    learning_rate: 0.001
    weight_decay: 0.0
    momentum: 0.99
    betas: [0.9, 0.999]
  schedule: {name: inverse_time, warmup_steps: 0, decay: 2.5e-05}
  max_gradient_norm: null
  ema_decay: 0.0
  postprocess: []
  largest_component: []
  try_largest_component: []
  chosen_against: others
  speed: {precision: auto, is_channels_last: auto, is_compiled: auto}
  is_deterministic: false
  auto: []
polyps/polyps_transfuse:
  accumulate_batches: 1
  activation: sigmoid
  auto: [activation, target, training_crop_vox, lesion_crop_share, intensity_window, max_shift_vox, elastic.max_displacement_vox, elastic.grid_vox,
    blur.probability, low_resolution.probability, gamma.probability, bias_field.probability, channel_dropout.probability, rotation.max_angle_deg,
    scaling.field_of_view, channel_contrast.max_gain, checkpoint_every_steps, largest_component, try_largest_component]
  batch_size: 16
  bias_field: {log_std: 0.2, probability: 0.0}
  blur:
    probability: 0.0
    sigma_vox: [0.5, 1.0]
  budget: 1.0
  channel_contrast: {max_gain: 1.5, max_offset: 0.05, probability: 0.0}
  channel_dropout: {missing_share: 0.75, probability: 0.0}
  checkpoint_every_steps: 100
  chosen_against: others
  clinical: []
  crop_vox: [1, 352, 352]
  elastic: {grid_vox: 16, max_displacement_vox: 0.0}
  ema_decay: 0.0
  fine_tuning_budget: 0.0
  flip_axes: []
  gamma:
    exponent: [0.7, 1.5]
    inverted_share: 0.25
    probability: 0.0
  gpu_memory_gb: 8.0
  has_validation_fold: false
  inputs: image
  intensity: {max_scale: 0.0, max_shift: 0.0, noise_std: 0.0}
  intensity_window: [-1000.0, 400.0]
  is_deterministic: false
  largest_component: []
  lesion_crop_share: 0.0
  losses:
    structure: {weight: 1.0}
  low_resolution:
    probability: 0.0
    resolution: [0.5, 1.0]
  max_gradient_norm: 2.0
  max_hidden_end_slices: 0
  max_shift_vox: [4, 8, 8]
  max_steps: 8190
  max_translation: 0.0
  method: network
  network:
    dimensions: 2
    name: transfuse
    training_scales: [0.75, 1.0, 1.25]
  optimizer:
    betas: [0.5, 0.999]
    learning_rate: 0.0001
    momentum: 0.99
    name: adamw
    weight_decay: 0.0
  patience_validations: null
  postprocess: [component, holes]
  rotation:
    max_angle_deg: [30.0, 30.0, 30.0]
    probability: 0.0
  scaling:
    field_of_view: [0.7, 1.4]
    probability: 0.0
  schedule: {decay: 0.0, name: constant, warmup_steps: 0}
  spacing_mm: [1.0, 1.0, 1.0]
  speed: {is_channels_last: auto, is_compiled: auto, precision: auto}
  start_from: {frozen_steps: 0, sha256: null, study: null, weights: timm/resnet34.tv_in1k@1b7b21cca82ff974d341713f777bf740c2db38c4 + timm/deit_small_patch16_224.fb_in1k@91327a9c99f98fe6b524cd4d397b7226b80e1365}
  strategy: null
  target: consensus
  task: {downsampling: [1, 1, 1], favours_ground_glass: false, favours_hard_shapes: false, name: segmentation}
  training_crop_vox: [24, 48, 48]
  training_patients: null
  training_samples: {}
  transforms: []
  try_largest_component: []
  validate_every_steps: 2730
