title: "Isensee 2021: nnU-Net on the hippocampus, beside our first run"
kind: comparison
source: >-
  Isensee et al. 2021, Nature Methods 18, 203-211. The cross-validation of 3d_fullres on the Decathlon's
  Task04, as MONAI's tutorial dynunet_pipeline quotes it.
url: https://doi.org/10.1038/s41592-020-01008-z
what_was_read: The figures in MONAI's tutorial, and nnU-Net's code for the split. The paper's own tables weren't read.

methods:
  cohort: The 260 volumes of the Medical Segmentation Decathlon's hippocampus that have a mask.
  split: Five folds, drawn from the sorted names with the seed 12345. Each run trains on the other four.
  model: A 3D U-Net that nnU-Net plans for the data.
  schedule: 1,000 epochs of 250 batches for each fold, on a GPU.
  metric: The Dice of each structure, as the mean over the held-out volumes of all five folds.
guesses: {}
deviations:
  - >-
    Only the data, the split and the metric are nnU-Net's. The network and its training are those that
    Quorum plans for a first run, which takes minutes on a CPU.

protocol:
  name: segmentation_study
  study: config/studies/hippocampus.yaml

figures:
  - {name: "Dice, anterior", kind: trained, published: 0.8975, measurement: unet/dice/consensus/Anterior}
  - {name: "Dice, posterior", kind: trained, published: 0.8807, measurement: unet/dice/consensus/Posterior}
  - {name: mean Dice, kind: trained, published: 0.8891, measurement: unet/dice/consensus}
