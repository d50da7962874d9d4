title: "Yang 2023: ResNet-18 on BreastMNIST"
source: MedMNIST v2, Scientific Data 10, 41. The row ResNet-18 (28) of its results in 2D.
url: https://doi.org/10.1038/s41597-022-01721-8
what_was_read: >-
  The authors' code for training and scoring, but not the paper. Its figures are from three
  quotations that agree.

methods:
  cohort: 780 ultrasound images of breasts, at 28 x 28 pixels; malignant against benign or normal.
  split: The official one, with 546 images for training, 78 for validation and 156 for the test.
  preprocessing: Grey as three channels, from -1 to 1. No augmentation.
  model: ResNet-18 with a first convolution of size 3 and stride 1, and no max-pooling.
  schedule: >-
    Cross-entropy, Adam at 0.001, a tenth after epochs 50 and 75 of 100, batches of 128. The epoch
    with the best validation AUC is tested.
  metric: AUC, and accuracy at a probability of 0.5.
guesses:
  schedule: >-
    An early version of the authors' script means to keep the best epoch, but doesn't copy its
    weights, and so tests the last. We don't know which version gave the figures, and test the best.
deviations:
  - One run, where the paper has the mean of three. Each takes most of an hour on one core.

files:
  licence: CC BY 4.0
  downloads:
    - url: https://zenodo.org/records/10519652/files/breastmnist.npz?download=1
      names: [breastmnist.npz]
      md5: 750601b1f35ba3300ea97c75c52ff8f6

protocol:
  name: medmnist_resnet
  set: breastmnist
  networks:
    - {depth: 18, convolution: 2d}
  input_range: [-1.0, 1.0]
  batch_size: 128
  learning_rate: 0.001
  num_epochs: 100
  decay_after_epochs: [50, 75]
  seeds: [0]

figures:
  - name: AUC
    kind: trained
    published: 0.901
    measurement: resnet18_2d.best_epoch.auc
    note: >-
      One run varies by more than the tolerance: the authors' own three have 0.889 to 0.917. The
      test set has only 156 images.
  - {name: accuracy, kind: trained, published: 0.863, measurement: resnet18_2d.best_epoch.accuracy}

caveats:
  - question: How much of the accuracy needs no image?
    explanation: Most images are benign or normal, so this answer alone is usually right.
    measurements:
      ResNet-18: resnet18_2d.best_epoch.accuracy
      always benign or normal: larger_class.accuracy
  - question: Does the AUC depend on which epoch is tested?
    explanation: The best of 100 epochs is chosen on only 78 images.
    measurements:
      best validation AUC: resnet18_2d.best_epoch.auc
      last epoch: resnet18_2d.last_epoch.auc
