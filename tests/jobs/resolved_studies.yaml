# How Quorum 1.2 resolved each bundled study, without the defaults; see test_precedence.py.
augmentations:
  experiments: [unet, augmented, one_augmentation]
  explain_predictions:
    methods: []
  pathvars: {results: results/studies/augmentations}
  predict_samples:
    click_offsets_mm: [0.0]
  run_folds: [0, 1]
  select_nodules: {min_annotations: 3, num_patients: null}
  source: {kind: node21, published_split: true}
  split_patients: {test_fraction: 0.0}
  train_model: {max_steps: 2000, validate_every_steps: 500}
brain:
  experiments: [unet]
  make_samples: {shape_vox: null, spacing_mm: null}
  pathvars: {results: results/studies/brain}
  plan_shards: {num_shards: 40}
  source: {disk_budget_gb: 30.0, kind: brain}
  train_model: {budget: 1.0}
chest_xray:
  experiments: [classes]
  make_samples: {shape_vox: null, spacing_mm: null}
  pathvars: {results: results/studies/chest_xray}
  source: {kind: chest_xray, published_split: false, root: .}
  train_model: {budget: 1.0}
detection:
  experiments: [centre_map]
  make_samples:
    shape_vox: null
    spacing_mm: [2.0, 2.0, 2.0]
  pathvars: {results: results/studies/detection}
  source: {kind: phantom_lungs, num_nodules: 5, num_scans: 120}
  split_patients: {num_folds: 3, test_fraction: 0.0}
digits:
  experiments: [autoencoder, autoencoder_stacked, autoencoder_sparse, rbm, dbn, dbm, perceptron, softmax, hidden_units, hidden_units_squared,
    convolutions, convolutions_only, few_digits]
  explain_predictions:
    methods: []
  make_samples: {shape_vox: null}
  pathvars: {results: results/studies/digits}
  source: {kind: digits}
  split_patients: {test_fraction: 0.0}
  train_model:
    batch_size: 32
    checkpoint_every_steps: 1000
    ema_decay: 0.0
    flip_axes: []
    has_validation_fold: false
    intensity: {max_scale: 0.0, max_shift: 0.0, noise_std: 0.0}
    intensity_window: [0.0, 255.0]
    max_shift_vox: [0, 0, 0]
    max_steps: 1000
    optimizer: {learning_rate: 0.01, weight_decay: 0.001}
    task: {label: class}
    training_crop_vox: null
    validate_every_steps: 1000
few_nodules:
  experiments: [few_nodules]
  make_samples:
    shape_vox: null
    spacing_mm: [2.0, 2.0, 2.0]
  pathvars: {results: results/studies/few_nodules}
  source: {cut_outs: results/studies/synthetic_nodules/cut_out_nodules/volumes, disk_budget_gb: 10.0, generated: results/studies/synthetic_nodules/generate_nodules/synthetic_few/fold0_seed0,
    kind: pasted_nodules, series_list: pasting_series}
  split_patients: {num_folds: 2, test_fraction: 0.0}
  train_model: {has_validation_fold: false}
from_pretrained:
  experiments: [forty]
  explain_predictions:
    methods: []
  pathvars: {results: results/studies/from_pretrained}
  predict_samples:
    click_offsets_mm: [0.0]
  run_folds: [0, 1]
  select_nodules: {held_out_in: results/studies/pretrained/split_patients/splits.csv, min_annotations: 3, num_patients: null}
  source: {kind: node21}
  split_patients: {num_folds: 2, test_fraction: 0.0}
  train_model: {has_validation_fold: false}
full:
  run_folds: [0, 1, 2, 3, 4]
  train_model: {budget: 50000.0}
fundus:
  consensus: reader1
  experiments: [vessels]
  make_samples:
    shape_vox: null
    spacing_mm: [1.0, 2.0, 2.0]
  pathvars: {results: results/studies/fundus}
  run_folds: [0, 1, 2, 3, 4]
  source: {kind: fundus}
  split_patients: {test_fraction: 0.0}
  train_model:
    chosen_against: consensus
    intensity: {max_scale: 0.2, max_shift: 15.0, noise_std: 5.0}
    intensity_window: [0.0, 255.0]
    max_steps: 600
    postprocess: []
    validate_every_steps: 200
hippocampus:
  keeps_duplicates: true
  experiments: [unet]
  explain_predictions:
    methods: [grad_cam, cam, intrinsic]
  make_samples: {shape_vox: null, spacing_mm: null}
  pathvars: {results: results/studies/hippocampus}
  run_folds: [0, 1, 2, 3, 4]
  source: {kind: hippocampus}
  split_patients: {test_fraction: 0.0}
  train_model: {budget: 1.0, fine_tuning_budget: null, has_validation_fold: false}
ladder:
  experiments: [encoder_autoencoder, encoder_masked, encoder_contrastive, encoder_recurrent, few_ratings, few_nodule_masks]
  explain_predictions:
    methods: []
  pathvars: {results: results/studies/ladder}
  predict_samples:
    click_offsets_mm: [0.0]
    flips: false
  select_nodules: {min_annotations: 3, num_patients: null}
  source: {kind: node21, published_split: true}
  split_patients: {test_fraction: 0.0}
  train_model:
    batch_size: 24
    crop_vox: [32, 32, 32]
    ema_decay: 0.0
    flip_axes: [z, y, x]
    has_validation_fold: false
    max_shift_vox: [3, 3, 3]
    optimizer: {learning_rate: 0.002}
    training_crop_vox: null
lidc:
  pathvars: {results: results/studies/lidc}
  plan_shards: {num_shards: 32}
  run_folds: [0, 1, 2, 3, 4]
  seeds: [0, 1, 2]
  select_nodules: {num_patients: null}
  source: {disk_budget_gb: 20.0, kind: idc}
  train_model: {max_steps: 2000, target: soft, validate_every_steps: 500}
lidc_first:
  pathvars: {results: results/studies/lidc_first}
  plan_shards: {num_shards: 4}
  select_nodules: {num_patients: 20}
  source: {kind: idc}
  train_model: {max_steps: 1200}
lidc_scans:
  experiments: [large_detection]
  final_models: [large_detection]
  make_samples: {shape_vox: null}
  pathvars: {results: results/studies/lidc_scans}
  plan_shards: {num_shards: 32}
  run_folds: [0, 1, 2, 3, 4]
  source: {disk_budget_gb: 45.0, kind: lidc_scans, spacing_mm: 1.0}
  split_patients: {test_fraction: 0.0}
  train_model: {has_validation_fold: false}
low_dose:
  experiments: [centre_map, restored]
  make_samples:
    shape_vox: null
    spacing_mm: [2.0, 2.0, 2.0]
  pathvars: {results: results/studies/low_dose}
  plan_shards: {num_shards: 4}
  source: {dose: 0.002, kind: low_dose}
  split_patients: {num_folds: 2, test_fraction: 0.0}
  train_model: {has_validation_fold: false}
luna16:
  keeps_duplicates: true
  experiments: [luna16_detection]
  make_samples:
    shape_vox: null
    spacing_mm: [2.0, 2.0, 2.0]
  pathvars: {results: results/studies/luna16}
  plan_shards: {num_shards: 32}
  run_folds: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]
  source: {kind: luna16, root: .}
  split_patients: {num_folds: 10, test_fraction: 0.0}
  train_model: {has_validation_fold: false, max_steps: 60000}
lung_tumours:
  experiments: [unet]
  make_samples: {shape_vox: null, spacing_mm: null}
  pathvars: {results: results/studies/lung_tumours}
  plan_shards: {num_shards: 8}
  source: {disk_budget_gb: 30.0, kind: lung_tumours}
  train_model: {budget: 1.0}
medmnist_retina:
  experiments: [classes]
  make_samples: {shape_vox: null, spacing_mm: null}
  pathvars: {results: results/studies/medmnist_retina}
  source: {kind: medmnist, set: retinamnist}
  train_model: {budget: 1.0}
medmnist_skin:
  experiments: [classes]
  make_samples: {shape_vox: null, spacing_mm: null}
  pathvars: {results: results/studies/medmnist_skin}
  source: {kind: medmnist, set: dermamnist}
  train_model: {budget: 1.0}
medmnist_ultrasound:
  experiments: [classes]
  make_samples: {shape_vox: null, spacing_mm: null}
  pathvars: {results: results/studies/medmnist_ultrasound}
  source: {kind: medmnist}
  train_model: {budget: 1.0}
medmnist_xray:
  experiments: [classes]
  make_samples: {shape_vox: null, spacing_mm: null}
  pathvars: {results: results/studies/medmnist_xray}
  source: {kind: medmnist, set: pneumoniamnist}
  train_model: {budget: 1.0}
networks:
  experiments: [threshold, strided_unet, deeplabv3, pspnet, hrnet, octave_unet, attention_unet, segresnet, position_unet]
  pathvars: {results: results/studies/networks}
  predict_samples:
    click_offsets_mm: [0.0]
  select_nodules: {min_annotations: 3, num_patients: null}
  source: {kind: node21, published_split: true}
  split_patients: {test_fraction: 0.0}
  train_model:
    batch_size: 8
    max_steps: 600
    network:
      channels: [16, 32, 64, 128]
      name: strided_unet
    target: soft
    validate_every_steps: 200
nlst501:
  experiments: []
  external_models: {pretrained: workflow/extensions/ct_reader/pretrained/segmentation.pt}
  pathvars: {results: results/studies/nlst501}
  plan_shards: {num_shards: 24}
  source: {disk_budget_gb: 20.0, kind: nlst501}
nodules:
  pathvars: {results: results/studies/nodules}
  select_nodules: {num_patients: null}
  source: {kind: node21, published_split: true}
  train_model: {max_steps: 2000, target: soft, validate_every_steps: 500}
pretrained:
  experiments: [pretrained_rating, pretrained_segmentation]
  explain_predictions:
    methods: []
  final_models: [pretrained_segmentation, pretrained_rating]
  make_samples:
    shape_vox: [48, 56, 56]
  pathvars: {results: results/studies/pretrained}
  predict_samples:
    click_offsets_mm: [0.0, 4.0]
  run_folds: [0, 1]
  select_nodules: {min_annotations: 3, num_patients: null}
  source: {kind: node21}
  split_patients: {num_folds: 2, test_fraction: 0.0}
  train_model: {has_validation_fold: false}
pretrained_detector:
  experiments: [pretrained_candidates, pretrained_detection]
  final_models: [pretrained_detection]
  make_samples: {shape_vox: null}
  pathvars: {results: results/studies/pretrained_detector}
  run_folds: [0, 1]
  select_nodules: {min_annotations: 3, num_patients: null}
  source: {keep_dicom: true, kind: cubes_and_lungs}
  split_patients: {num_folds: 2, test_fraction: 0.0}
  train_model: {has_validation_fold: false, max_steps: 3200}
pretrained_lungs:
  experiments: [pretrained_masses]
  final_models: [pretrained_masses]
  make_samples:
    shape_vox: null
    spacing_mm: [2.0, 2.0, 2.0]
  pathvars: {results: results/studies/pretrained_lungs}
  run_folds: [0, 1, 2]
  source: {kind: lidc_scans, series_list: pretrained_series}
  split_patients: {num_folds: 3, test_fraction: 0.0}
  train_model: {has_validation_fold: false}
prototypes:
  experiments: [suspicion, suspicion_prototypes]
  pathvars: {results: results/studies/prototypes}
  select_nodules: {min_annotations: 3, num_patients: null}
  source: {kind: node21, published_split: true}
  split_patients: {test_fraction: 0.0}
rating:
  experiments: [unet, rating]
  pathvars: {results: results/studies/rating}
  run_folds: [0, 1, 2, 3, 4]
  select_nodules: {min_annotations: 3, num_patients: null}
  source: {kind: node21, published_split: true}
  split_patients: {test_fraction: 0.0}
  train_model: {max_steps: 1200}
readers:
  group_annotations: {method: by_reader}
  label_malignancy: {diagnosis: data/lidc/tcia-diagnosis-data-2012-04-20.xls}
  pathvars: {results: results/studies/readers}
  read_annotations: {xml: data/lidc/LIDC-XML-only.zip}
recipe2021:
  experiments: [recipe2021, threshold, ball]
  pathvars: {results: results/studies/recipe2021}
  plan_shards: {num_shards: 32}
  predict_samples: {flips: false}
  run_folds: [0, 1, 2, 3, 4]
  select_nodules: {num_patients: null}
  source: {disk_budget_gb: 20.0, kind: idc}
  split_patients: {test_fraction: 0.0}
recipe2021_cubes:
  experiments: [recipe2021_short, threshold, ball]
  pathvars: {results: results/studies/recipe2021_cubes}
  predict_samples: {flips: false}
  select_nodules: {num_patients: null}
  source: {kind: node21, published_split: true}
  train_model: {max_steps: 2000, target: soft, validate_every_steps: 500}
sites:
  experiments: [sites, sites_private, sites_federated, sites_proximal, sites_in_turn, sites_pooled]
  explain_predictions:
    methods: []
  pathvars: {results: results/studies/sites}
  predict_samples:
    click_offsets_mm: [0.0]
    flips: false
  select_nodules: {min_annotations: 3, num_patients: null}
  source: {kind: node21, published_split: true}
  split_patients: {site: manufacturer, test_fraction: 0.0}
  train_model:
    has_validation_fold: false
    max_steps: 2000
    network:
      channels: [16, 32, 64, 128]
      name: strided_unet
      num_res_units: 0
    target: soft
    validate_every_steps: 2000
skin:
  experiments: [lesion]
  make_samples: {shape_vox: null, spacing_mm: null}
  pathvars: {results: results/studies/skin}
  run_folds: [0, 1, 2]
  source: {kind: skin, root: .}
  split_patients: {num_folds: 3, test_fraction: 0.0}
  train_model: {budget: 1.0}
suspicion:
  experiments: [suspicion, suspicion_networks, suspicion_imagenet]
  pathvars: {results: results/studies/suspicion}
  select_nodules: {min_annotations: 3, num_patients: null}
  source: {kind: node21, published_split: true}
  split_patients: {test_fraction: 0.0}
synthetic_nodules:
  experiments: [synthetic_few, synthetic_nodules_gan, synthetic_nodules]
  pathvars: {results: results/studies/synthetic_nodules}
  select_nodules: {min_annotations: 3, num_patients: null}
  source: {kind: node21, published_split: true}
  split_patients: {test_fraction: 0.0}
ultrasound:
  experiments: [classes]
  make_samples: {shape_vox: null, spacing_mm: null}
  pathvars: {results: results/studies/ultrasound}
  run_folds: [0, 1, 2]
  source: {kind: ultrasound, root: .}
  split_patients: {num_folds: 3, test_fraction: 0.0}
  train_model: {budget: 1.0, fine_tuning_budget: null}
waveforms:
  experiments: [convolutions, autoencoder]
  make_samples: {shape_vox: null}
  pathvars: {results: results/studies/waveforms}
  plan_shards: {num_shards: 1}
  source: {kind: waveforms}
  split_patients: {test_fraction: 0.0}
  train_model:
    batch_size: 16
    ema_decay: 0.0
    flip_axes: []
    has_validation_fold: false
    intensity: {max_shift: 0.0, noise_std: 0.0}
    max_shift_vox: [0, 0, 0]
    max_steps: 300
    task: {label: class}
    training_crop_vox: null
    validate_every_steps: 100
