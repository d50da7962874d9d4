title: "Zhang 2021: TransFuse-S on five sets of polyps, shortened for a CPU"
kind: comparison
source: >-
  Zhang, Liu and Hu 2021, MICCAI (arXiv 2102.08005). Its Dice are quoted from Polyp-PVT's Train.py, and its IoU
  from Papers with Code and from other projects' READMEs. PraNet's figures are from that paper's own tables.
url: https://arxiv.org/abs/2102.08005
what_was_read: >-
  The abstract, the authors' code, which only trains on skin lesions, and PraNet's code for the split and the
  measure. The paper's table was only read as others quote it.

methods:
  cohort: Kvasir-SEG, CVC-ClinicDB, CVC-ColonDB, EndoScene (CVC-300) and ETIS, as PraNet's authors bundled them.
  split: 900 images of Kvasir-SEG and 550 of CVC-ClinicDB are trained on, and all others are tested.
  preprocessing: Every image is resized to 352 x 352 pixels.
  model: TransFuse-S, whose ResNet-34 and DeiT-S start from ImageNet, with three heads and the structure loss.
  schedule: Adam at 0.0001, for 30 epochs in batches of 16, at three scales and without other augmentation.
  metric: >-
    Each probability map is stretched to the range from 0 to 1. An image's Dice and IoU are their means over
    256 thresholds, and a set's are the means over its images.
guesses:
  preprocessing: The size is recalled from the paper.
  schedule: >-
    The authors never released their code for polyps. The rate, the epochs and the batches are recalled from the
    paper, the three scales are PraNet's, and Adam's betas and the clipping are from the code for skin lesions.
    We keep the last weights, since we don't know how the authors chose theirs.
  metric: It is PraNet's. That TransFuse used it too is recalled from the paper.
deviations:
  - >-
    The training has 16 epochs at one scale of 224 x 224 pixels, a fifteenth of the operations. To make up for that,
    they get Quorum's augmentation, the learning rate falls from 0.0002 to 0, and each prediction is averaged with
    that of a flipped image.
  - We enlarge the probabilities to the mask's size, whereas PraNet enlarges the logits.

protocol:
  name: polyp_study
  study: workflow/extensions/network_zoo/config/studies/polyps_cpu.yaml
  experiments: {default: polyps_default, transfuse: polyps_transfuse_cpu}
  # Optional: the folder of this name in PraNet's repository, copied into the bundle.
  predictions: {pranet: results/PraNet}

figures:
  - {name: "Kvasir: mean Dice", kind: trained, published: 0.918, measurement: transfuse/Kvasir/mean_dice}
  - {name: "Kvasir: mean IoU", kind: trained, published: 0.868, measurement: transfuse/Kvasir/mean_iou}
  - {name: "ClinicDB: mean Dice", kind: trained, published: 0.918, measurement: transfuse/CVC-ClinicDB/mean_dice}
  - {name: "ClinicDB: mean IoU", kind: trained, published: 0.868, measurement: transfuse/CVC-ClinicDB/mean_iou}
  - {name: "ColonDB: mean Dice", kind: trained, published: 0.773, measurement: transfuse/CVC-ColonDB/mean_dice}
  - {name: "ColonDB: mean IoU", kind: trained, published: 0.696, measurement: transfuse/CVC-ColonDB/mean_iou}
  - {name: "EndoScene: mean Dice", kind: trained, published: 0.902, measurement: transfuse/CVC-300/mean_dice}
  - {name: "ETIS: mean Dice", kind: trained, published: 0.733, measurement: transfuse/ETIS-LaribPolypDB/mean_dice}
  - {name: "ETIS: mean IoU", kind: trained, published: 0.659, measurement: transfuse/ETIS-LaribPolypDB/mean_iou}
  - name: "Kvasir: PraNet's own predictions, mean Dice"
    kind: rescored
    published: 0.898
    measurement: pranet/Kvasir/mean_dice
    note: Two copies of the masks both give 0.894, and we don't know why.
  - name: "ClinicDB: PraNet's own predictions, mean Dice"
    kind: rescored
    published: 0.899
    measurement: pranet/CVC-ClinicDB/mean_dice
  - name: "ColonDB: PraNet's own predictions, mean Dice"
    kind: rescored
    published: 0.709
    measurement: pranet/CVC-ColonDB/mean_dice
    note: PraNet's repository has predictions for only 359 of the 380 frames. Without the last of them, the mean is 0.711.
  - name: "EndoScene: PraNet's own predictions, mean Dice"
    kind: rescored
    published: 0.871
    measurement: pranet/CVC-300/mean_dice

caveats:
  - question: How does Quorum's default do on Kvasir, and what does the measure change?
    explanation: &beside >-
      Quorum's default gets the same images as TransFuse. The paper's measure stretches every map, so it finds a
      polyp even where the model is unsure of one. A user gets one mask, at 0.5 or after post-processing.
    measurements:
      TransFuse-S, by the paper's measure: transfuse/Kvasir/mean_dice
      TransFuse-S, Dice at 0.5: transfuse/Kvasir/dice
      Quorum's default, by the paper's measure: default/Kvasir/mean_dice
      Quorum's default, Dice at 0.5: default/Kvasir/dice
      Quorum's default, Dice of its final masks: default/Kvasir/mask_dice
  - question: How does Quorum's default do on ClinicDB, and what does the measure change?
    explanation: *beside
    measurements:
      TransFuse-S, by the paper's measure: transfuse/CVC-ClinicDB/mean_dice
      TransFuse-S, Dice at 0.5: transfuse/CVC-ClinicDB/dice
      Quorum's default, by the paper's measure: default/CVC-ClinicDB/mean_dice
      Quorum's default, Dice at 0.5: default/CVC-ClinicDB/dice
      Quorum's default, Dice of its final masks: default/CVC-ClinicDB/mask_dice
  - question: How does Quorum's default do on ColonDB, and what does the measure change?
    explanation: *beside
    measurements:
      TransFuse-S, by the paper's measure: transfuse/CVC-ColonDB/mean_dice
      TransFuse-S, Dice at 0.5: transfuse/CVC-ColonDB/dice
      Quorum's default, by the paper's measure: default/CVC-ColonDB/mean_dice
      Quorum's default, Dice at 0.5: default/CVC-ColonDB/dice
      Quorum's default, Dice of its final masks: default/CVC-ColonDB/mask_dice
  - question: How does Quorum's default do on EndoScene, and what does the measure change?
    explanation: *beside
    measurements:
      TransFuse-S, by the paper's measure: transfuse/CVC-300/mean_dice
      TransFuse-S, Dice at 0.5: transfuse/CVC-300/dice
      Quorum's default, by the paper's measure: default/CVC-300/mean_dice
      Quorum's default, Dice at 0.5: default/CVC-300/dice
      Quorum's default, Dice of its final masks: default/CVC-300/mask_dice
  - question: How does Quorum's default do on ETIS, and what does the measure change?
    explanation: *beside
    measurements:
      TransFuse-S, by the paper's measure: transfuse/ETIS-LaribPolypDB/mean_dice
      TransFuse-S, Dice at 0.5: transfuse/ETIS-LaribPolypDB/dice
      Quorum's default, by the paper's measure: default/ETIS-LaribPolypDB/mean_dice
      Quorum's default, Dice at 0.5: default/ETIS-LaribPolypDB/dice
      Quorum's default, Dice of its final masks: default/ETIS-LaribPolypDB/mask_dice
  - question: Are ClinicDB's test frames new to the model?
    explanation: >-
      They were drawn at random from the same videos as the training frames. A neighbouring frame shows the same
      polyp, so this score says little about a new patient. ColonDB and ETIS come from other examinations.
    unit: count
    measurements:
      test frames: CVC-ClinicDB/images
      of these, with the previous or the next frame among the training images: CVC-ClinicDB/beside_training
  - question: Is EndoScene a test set of its own?
    explanation: Its images are frames 149 to 208 of ColonDB, so the table counts them twice.
    unit: count
    measurements:
      images of EndoScene: CVC-300/images
      of these, also in ColonDB, pixel for pixel: CVC-300/in_colondb
