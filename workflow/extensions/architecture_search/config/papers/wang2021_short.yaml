title: "Wang 2021: BiX-Net on nuclei, after a short training"
kind: comparison
source: Wang et al. 2021, MICCAI, arXiv 2106.14033; its table for MoNuSeg and TNBC
url: https://arxiv.org/abs/2106.14033
what_was_read: >-
  The abstract, and the authors' code at github.com/tiangexiang/BiX-NAS (commit 36490ad). The table
  wasn't read: its figures are recalled.

methods:
  cohort: MoNuSeg's 44 images of nuclei in H&E, and TNBC's 50 tiles.
  split: MoNuSeg's 30 training and 14 test images. TNBC is only tested on.
  preprocessing: Patches of 512 x 512 pixels, with colours from 0 to 1.
  model: BiX-Net, with the skip connections that the authors' search found.
  schedule: >-
    300 epochs of 120 batches of 2, by Adam on the cross-entropy. The authors' code keeps the epoch with
    the best IoU on the set that it then reports.
  metric: Dice and IoU of the pixels, at a probability of 0.5.
guesses:
  preprocessing: The patches are the four corners of each of MoNuSeg's images.
  metric: >-
    We average over patches. The authors' code pools each two patches first, in the order in which the
    file system lists them.
deviations:
  - >-
    The training has 3,600 steps of four crops of 256 x 256 pixels, a twentieth of the paper's pixels. Its
    learning rate falls to 0 along a cosine.
  - >-
    We keep the last weights, and score that one model on both sets. The paper's two figures may be from two
    models, each chosen on its test set; see wang2021_weights.
  - >-
    Batch norm has PyTorch's default momentum of 0.1. With the authors' 0.99, its statistics are about those
    of the last batch.
  - Patches aren't sheared, and are drawn at random rather than in epochs.

protocol:
  name: nuclei_study
  study: workflow/extensions/architecture_search/config/studies/nuclei_short.yaml
  experiment: bixnas_nuclei_short

figures:
  - {name: "BiX-Net on MoNuSeg: Dice", kind: trained, recalled: 0.822, measurement: bixnas_nuclei_short/monuseg/dice}
  - {name: "BiX-Net on MoNuSeg: IoU", kind: trained, recalled: 0.699, measurement: bixnas_nuclei_short/monuseg/iou}
  - {name: "BiX-Net on TNBC: Dice", kind: trained, recalled: 0.808, measurement: bixnas_nuclei_short/tnbc/dice}
  - {name: "BiX-Net on TNBC: IoU", kind: trained, recalled: 0.680, measurement: bixnas_nuclei_short/tnbc/iou}
