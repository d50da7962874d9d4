# Published sensitivities on LUNA16 at 1/8, 1/4, 1/2, 1, 2, 4 and 8 false positives per scan; CPM is
# their mean.
topic: detection
rows:
  - {method: nnDetection, sensitivities: [0.812, 0.885, 0.927, 0.950, 0.969, 0.979, 0.985], cpm: 0.930, split: LUNA16's own folds, source: nnDetection, url: null, read: primary, note: null}
  - {method: Liu 2019, sensitivities: [0.848, 0.876, 0.905, 0.933, 0.943, 0.957, 0.970], cpm: 0.919, split: unknown, source: Liu 2019, url: null, read: second_hand, note: null}
  - {method: DeepLung DPN, sensitivities: [0.692, 0.769, 0.824, 0.865, 0.893, 0.917, 0.933], cpm: 0.842, split: LUNA16's own folds, source: DeepLung, url: null, read: primary, note: null}
  - {method: Dou 2017, sensitivities: [0.659, 0.745, 0.819, 0.865, 0.906, 0.933, 0.946], cpm: 0.839, split: unknown, source: Dou 2017, url: null, read: second_hand, note: null}
  - {method: MONAI RetinaNet, sensitivities: null, cpm: 0.936, split: LUNA16's own folds, source: MONAI's tutorial for LUNA16, url: null, read: second_hand, note: "only the 601 scans with a nodule were predicted, but false positives are divided by all 888: up to 1.48 times too few"}
