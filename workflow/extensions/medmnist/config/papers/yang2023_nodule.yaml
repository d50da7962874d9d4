title: "Yang 2023: ResNets on NoduleMNIST3D"
source: MedMNIST v2, Scientific Data 10, 41. Its results in 3D, as on the authors' site.
url: https://doi.org/10.1038/s41597-022-01721-8
what_was_read: The authors' site, and their code for training, scoring and the three convolutions.

methods:
  cohort: >-
    1633 nodules of LIDC-IDRI, as cubes of 28 voxels of 1 mm; malignancy ratings of 1 and 2 against 4
    and 5.
  split: The official one, with 1158 nodules for training, 165 for validation and 310 for the test.
  preprocessing: Grey values from 0 to 1. No augmentation.
  model: >-
    ResNets with a first convolution of size 3 and stride 1, and no max-pooling. Their kernels are
    cubes (3D), flat in axial planes (2.5D), or a third each in axial, coronal and sagittal ones (ACS).
  schedule: >-
    Cross-entropy, Adam at 0.001, a tenth after epochs 50 and 75 of 100, batches of 32. The epoch
    with the best validation AUC is tested.
  metric: AUC, and accuracy at a probability of 0.5.
guesses:
  preprocessing: Grey is repeated as three channels, which is an option of the authors' script.
  model: Cubes start as a flat kernel that is spread over the slices, which is the script's default.
  schedule: >-
    An early version of the script means to keep the best epoch, but doesn't copy its weights, and so
    tests the last. We don't know which version gave the figures, and test the best.

files:
  licence: CC BY 4.0
  downloads:
    - url: https://zenodo.org/records/10519652/files/nodulemnist3d.npz?download=1
      names: [nodulemnist3d.npz]
      md5: 8755a7e9e05a4d9ce80a24c3e7a256f3

protocol:
  name: medmnist_resnet
  set: nodulemnist3d
  networks:
    - {depth: 18, convolution: 3d}
    - {depth: 18, convolution: acs}
    - {depth: 18, convolution: 2.5d}
    - {depth: 50, convolution: 3d}
    - {depth: 50, convolution: acs}
  input_range: [0.0, 1.0]
  batch_size: 32
  learning_rate: 0.001
  num_epochs: 100
  decay_after_epochs: [50, 75]
  seeds: [0, 1, 2]

figures:
  - {name: "ResNet-18, 3D: AUC", kind: trained, published: 0.863, measurement: resnet18_3d.best_epoch.auc}
  - {name: "ResNet-18, 3D: accuracy", kind: trained, published: 0.844, measurement: resnet18_3d.best_epoch.accuracy}
  - {name: "ResNet-18, ACS: AUC", kind: trained, published: 0.873, measurement: resnet18_acs.best_epoch.auc}
  - {name: "ResNet-18, ACS: accuracy", kind: trained, published: 0.847, measurement: resnet18_acs.best_epoch.accuracy}
  - {name: "ResNet-18, 2.5D: AUC", kind: trained, published: 0.838, measurement: resnet18_2.5d.best_epoch.auc}
  - {name: "ResNet-18, 2.5D: accuracy", kind: trained, published: 0.835, measurement: resnet18_2.5d.best_epoch.accuracy}
  - {name: "ResNet-50, 3D: AUC", kind: trained, published: 0.875, measurement: resnet50_3d.best_epoch.auc}
  - {name: "ResNet-50, 3D: accuracy", kind: trained, published: 0.847, measurement: resnet50_3d.best_epoch.accuracy}
  - {name: "ResNet-50, ACS: AUC", kind: trained, published: 0.886, measurement: resnet50_acs.best_epoch.auc}
  - {name: "ResNet-50, ACS: accuracy", kind: trained, published: 0.841, measurement: resnet50_acs.best_epoch.accuracy}
  - name: "auto-sklearn: AUC"
    kind: trained
    published: 0.914
    measurement: null
    note: Not implemented. It is higher than that of any of these networks.

caveats:
  - question: How much of the AUC does a nodule's size alone give?
    explanation: >-
      Readers suspect large nodules. The file has no diameters, but a larger nodule makes the middle
      of its cube brighter, and measuring that needs no training.
    measurements:
      ResNet-18, 3D: resnet18_3d.best_epoch.auc
      mean grey of the middle 14 mm: middle_brightness.auc
  - question: How much of the accuracy needs no image?
    explanation: One class is larger, so this answer alone is usually right.
    measurements:
      ResNet-18, 3D: resnet18_3d.best_epoch.accuracy
      always the larger class: larger_class.accuracy
  - question: How much would the best of three runs add?
    explanation: Runs differ only by their seed. Compare this gain with those between the networks.
    measurements:
      mean of the runs: resnet18_3d.best_epoch.auc
      best run: resnet18_3d.best_run.auc
