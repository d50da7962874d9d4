# Suspicion of malignancy in LIDC-IDRI's nodules (a download of 0.2 GB): classic networks from LeNet to
# EfficientNet, and weights pretrained on photographs. One fold each.
#   quorum train --study suspicion
pathvars:
  results: results/studies/suspicion

source:
  kind: node21
  published_split: true

select_nodules:
  min_annotations: 3
  num_patients: null

split_patients:
  test_fraction: 0.0

experiments: [suspicion, suspicion_networks, suspicion_imagenet]
run_folds: [0]
