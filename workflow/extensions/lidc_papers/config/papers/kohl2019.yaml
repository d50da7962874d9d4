title: "Kohl 2018 and 2019: the Probabilistic U-Net on crops of LIDC-IDRI"
source: >-
  The network is that of arXiv 1806.05034, appendix H.1. The crops and the figures are from arXiv
  1905.13077, where it is the baseline.
url: https://arxiv.org/abs/1905.13077
what_was_read: >-
  The authors' code of the network, which is set up for Cityscapes, and the README and the notebook
  of the released crops. The appendix and the GED are known from quotations.

methods:
  cohort: Crops of 180 x 180 pixels of 0.5 mm around lesions, with four masks, of which up to three are empty.
  split: The released one, by patient.
  preprocessing: >-
    In training, a random reader's mask, elastic deformation, rotation, shear, scaling, and a random
    crop of 128 x 128 pixels. In the test, the middle 128 x 128.
  model: >-
    A U-Net, a prior and a posterior with five levels of three convolutions each, from 32 to 512
    channels; six latent variables.
  schedule: >-
    The evidence lower bound with a beta of 1, and a weight decay of 0.00001. Adam for 240,000 steps
    of 32, from 0.0001 to 0.000001 in five steps.
  metric: >-
    For 16 sampled masks and the four readers', the squared generalised energy distance (GED²) with
    1 - IoU, and the Hungarian-matched IoU. Two empty masks agree fully. Means over images.
guesses:
  preprocessing: >-
    No amounts are given. Rotation and scaling are those of the code for Cityscapes; shear and
    elastic deformation are ours. Grey values run from 0 to 1, as in the notebook.
  model: >-
    We take the baseline of 2019 to be the network of 2018. Its weights start orthogonal, as the
    appendix says; the code draws them as He does. As in the code, three 1 x 1 convolutions come
    before the last one.
  schedule: >-
    We take the schedule of 2018, lower the rate by equal factors after equal times, and test the
    last weights. The validation images aren't used.
  metric: >-
    We match 16 samples too. The GED includes the pairs of a mask with itself, as in the authors' code.
deviations:
  - One run, where the paper has the mean and the spread of ten.
  - The release has 54 fewer images than the paper used; its authors say that the results are the same.

files:
  licence: CC BY 3.0 (DeepMind; LIDC-IDRI, Armato et al. 2011)
  # We know no published checksums, and don't have the files. Their counts are among the figures.
  downloads:
    - url: https://storage.googleapis.com/hpunet-data/lidc_crops/train.tar.gz
      names: [train.tar]
      sha256: unknown
    - url: https://storage.googleapis.com/hpunet-data/lidc_crops/val.tar.gz
      names: [val.tar]
      sha256: unknown
    - url: https://storage.googleapis.com/hpunet-data/lidc_crops/test.tar.gz
      names: [test.tar]
      sha256: unknown

protocol:
  name: probabilistic_unet
  channels: [32, 64, 128, 256, 512]
  num_latents: 6
  beta: 1.0
  crop_px: 128
  augmentation: {max_rotation_degrees: 22.5, max_scale_change: 0.2, max_shear: 0.1, max_elastic_px: 4.0}
  batch_size: 32
  num_steps: 240000
  learning_rates: [1.0e-4, 3.98e-5, 1.58e-5, 6.31e-6, 2.51e-6, 1.0e-6]
  weight_decay: 1.0e-5
  num_samples: 16
  seeds: [0]

figures:
  - {name: Hungarian-matched IoU, kind: trained, published: 0.50, spread: 0.03, measurement: sampled.matched_iou}
  - {name: GED², kind: trained, published: 0.32, spread: 0.03, measurement: sampled.ged_squared}
  - {name: training images, published: 8843, unit: count, measurement: train.images}
  - {name: validation images, published: 1993, unit: count, measurement: val.images}
  - {name: test images, published: 1980, unit: count, measurement: test.images}
  - {name: training patients, published: 530, unit: count, measurement: train.patients}
  - {name: validation patients, published: 111, unit: count, measurement: val.patients}
  - {name: test patients, published: 103, unit: count, measurement: test.patients}

caveats:
  - question: How much of the matched IoU needs no segmentation?
    explanation: Many readers' masks are empty, and an empty answer agrees fully with each of them.
    measurements:
      16 sampled masks: sampled.matched_iou
      one sampled mask: single.matched_iou
      always empty: empty.matched_iou
  - question: How much of the GED² comes from having few masks?
    explanation: >-
      A mask has no distance to itself. Counting these pairs makes four readers look less diverse
      than they are, so that even a perfect model stays above 0.
    measurements:
      all pairs: sampled.ged_squared
      distinct pairs: sampled.ged_squared_distinct
