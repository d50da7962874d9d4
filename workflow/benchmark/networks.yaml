# The runs of `make benchmark` that show each bundled network on real images. Their names in RUNS
# begin with `networks/`, as in networks/hrnet.
#
# A set is as in sets.yaml. Its runs share their samples, which have the resolution of a first run.
sets:
  kvasir:
    title: Kvasir-SEG
    measure: Dice
    sources:
      kvasir: images and masks of https://datasets.simula.no/kvasir-seg
  busi_classes:
    title: BUSI, malignant versus the rest
    measure: AUROC
    sources:
      busi: benign, malignant and normal of https://scholar.cu.edu.eg/?q=afahmy/pages/dataset
  nodules:
    title: LIDC-IDRI, lung nodules
    measure: Dice
    sources:
      node21: the folder nodule_patches of https://github.com/node21challenge/node21_generation_baseline
  isbi:
    title: ISBI 2012, membranes
    measure: Dice
    sources:
      isbi2012_em: the folder data/membrane of https://github.com/zhixuhao/unet
  drishti:
    title: Drishti-GS, optic cup
    measure: Dice
    sources:
      drishti_gs: Training and Test of https://cvit.iiit.ac.in/projects/mip/drishti-gs/mip-dataset2/Home.php
  lgg_sites:
    title: LGG, gliomas in FLAIR, at four hospitals
    measure: Dice
    config:
      - "make_samples={spacing_mm: [5, 1.8, 1.8]}"
      - "split_patients={site: site}"
    sources:
      lgg: the folder kaggle_3m of https://www.kaggle.com/datasets/mateuszbuda/lgg-mri-segmentation
  lgg_sites_coarse:
    title: LGG, the same in coarser voxels
    measure: Dice
    # Differential privacy allows no setting to be planned from the data, so no budget applies.
    config:
      - "make_samples={spacing_mm: [5, 3.6, 3.6]}"
      - "split_patients={site: site}"
      - "train_model={budget: null}"
    sources:
      lgg: the folder kaggle_3m of https://www.kaggle.com/datasets/mateuszbuda/lgg-mri-segmentation
  quarter_dose:
    title: Chest CT, full dose from a simulated quarter
    measure: PSNR
    unit: HU
    # These runs also restore the clean targets, which they should leave alone.
    tried_on_targets: [denoiser]
    sources:
      chest_cts: a folder of DICOM files for each patient in quarter_dose.py, from https://www.cancerimagingarchive.net
  flair:
    title: LGG, FLAIR from T1, at two unseen hospitals
    measure: PSNR
    unit: grey levels
    sources:
      lgg: the folder kaggle_3m of https://www.kaggle.com/datasets/mateuszbuda/lgg-mri-segmentation
  breast_clinical:
    title: BrEaST, cancer in ultrasound
    measure: AUROC
    sources:
      breast_usg: the images' folder and the workbook of https://www.cancerimagingarchive.net/collection/breast-lesions-usg

# The first runs, with a budget of 1, by set. Each is an experiment: `null` for the bundled one of that
# name, or else its settings.
first_runs:
  kvasir:
    attention_unet: null
    bixnas: null
    compact_unet: null
    deeplabv3: null
    dinov2_segmenter: null
    dynunet: null
    encoder_unet: null
    fcn: null
    highresnet: null
    hrnet: null
    maxpool_unet: null
    mctrans: null
    mednext: null
    normalized_inputs: null
    octave_unet: null
    prob_unet: null
    pspnet: null
    segnet: null
    segresnet: null
    strided_unet: null
    swin_unetr: null
    transfuse: null
    unetplusplus: null
    unetr: null
    vnet: null
  # It needs a crop's position in the chest.
  nodules:
    position_unet: null
  busi_classes:
    alexnet: {task: &classes {name: classification, label: class}, network: {name: alexnet}}
    class_map: {task: *classes, network: {name: class_map}}
    dense: {task: *classes, network: {name: dense}}
    dinov2_probe: {task: *classes, network: {name: dinov2_probe}}
    efficientnet_lite: {task: *classes, network: {name: efficientnet_lite}}
    googlenet: {task: *classes, network: {name: googlenet}}
    lenet: {task: *classes, network: {name: lenet}}
    resnet: {task: *classes, network: {name: resnet}}
    vgg: {task: *classes, network: {name: vgg}}
    dinov2_classifier: {task: *classes, network: {name: dinov2_classifier}}
    xprotonet_first_run: {recipe_of: xprotonet, budget: 1}

# A paper's method, and then its baseline under the same recipe. The method's steps are chosen for about
# half an hour on one core without bf16.
pairs:
  kvasir:
    mctrans_longer:
      network: {name: mctrans}
      # As in its first run: half the resolution, and mild changes of colour.
      task: {name: segmentation, downsampling: [1, 2, 2]}
      intensity: {max_scale: 0.2, max_shift: 9, noise_std: 0}
      channel_contrast: {probability: 0}
      crop_vox: [1, 160, 192]
      batch_size: 4
      max_steps: 900
    mctrans_baseline: {recipe_of: mctrans_longer, network: {name: mctrans, has_transformer: false}}
  isbi:
    normalized_inputs_longer:
      network: {name: normalized_inputs}
      crop_vox: [1, 128, 128]
      batch_size: 4
      max_steps: 1800
      losses: {dice: 1}
      optimizer: {name: adamw, learning_rate: 0.001}
    normalized_inputs_baseline:
      recipe_of: normalized_inputs_longer
      network: {name: normalized_inputs, has_normalizer: false}
  drishti:
    residual_moment:
      network: {name: maxpool_unet}
      # The whole image, so that the crop's centre is the image's.
      crop_vox: [1, 224, 256]
      batch_size: 4
      max_steps: 1200
      losses: {cross_entropy: 1, dice: 1, residual_moment: 1}
    residual_moment_baseline: {recipe_of: residual_moment, losses: {cross_entropy: 1, dice: 1}}
  busi_classes:
    xprotonet_longer: {recipe_of: xprotonet, crop_vox: &whole [1, 160, 192], max_steps: 600}
    xprotonet_longer_baseline: {recipe_of: xprotonet_baseline, crop_vox: *whole, max_steps: 600}

# The extension `federated`: four hospitals together, apart, and each alone. All are scored on a quarter of
# each hospital's patients.
sites:
  lgg_sites:
    sites_together: {budget: 0.3}
    sites_apart: {budget: 0.3, strategy: {name: federated, rounds: 40}}
    largest_site_alone: {budget: 0.3, training_samples: {site: DU}}
    second_site_alone: {budget: 0.3, training_samples: {site: HT}}
    third_site_alone: {budget: 0.3, training_samples: {site: CS}}
    smallest_site_alone: {budget: 0.3, training_samples: {site: FG}}

# The same with differential privacy. These settings were tuned on the training patients.
privacy:
  lgg_sites_coarse:
    sites_with_privacy: &private
      # Every gradient is clipped, so that none is needlessly small beside the noise.
      strategy: &privacy {name: private, epsilon: 8, delta: 0.001, max_norm: 0.01}
      has_validation_fold: true
      # The noise grows with the number of weights.
      network: {name: strided_unet, channels: [4, 4], strides: [[1, 2, 2]], num_res_units: 0}
      # The whole image, since instance normalisation makes a crop without a tumour look like one with.
      crop_vox: [30, 64, 64]
      training_crop_vox: null
      max_shift_vox: [0, 0, 0]
      # These images have 8 bits.
      intensity_window: [0, 255]
      intensity: {max_shift: 5, max_scale: 0.2, noise_std: 0}
      losses: {cross_entropy: 1, dice: 1}
      batch_size: 24
      max_steps: 50
      validate_every_steps: 50
      optimizer: {name: adamw, learning_rate: 0.1}
      schedule: {name: polynomial, warmup_steps: 0}
      ema_decay: 0
    sites_without_privacy: {<<: *private, strategy: {name: private, epsilon: null}}
    sites_apart_with_privacy:
      <<: *private
      strategy: {<<: *privacy, name: private_federated, rounds: 10}
    sites_apart_without_privacy:
      <<: *private
      strategy: {name: private_federated, epsilon: null, rounds: 10}

# The extension `restoration`: its default, and RED-CNN with the same budget.
restoration:
  quarter_dose:
    denoiser: {task: &pairs {name: image_to_image}, budget: 1}
    # Its window is that of the held-out images, since padding them would double its time.
    red_cnn_same_budget:
      task: *pairs
      budget: 1
      network: {name: red_cnn}
      training_crop_vox: [1, 64, 64]
      crop_vox: [1, 256, 512]
  flair:
    flair_from_t1: {task: *pairs, budget: 0.25}

# The default classifier with and without clinical data. run_clinical_alone.py fits these without images.
clinical:
  breast_clinical:
    images_alone: {task: *classes}
    clinical_alone: {clinical: &clinical [age, signs, symptoms]}
    images_and_clinical: {task: *classes, clinical: *clinical}
