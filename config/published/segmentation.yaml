# Published results for nodule segmentation on LIDC-IDRI, with their sources. They are context:
# we haven't read their protocols. Papers that are reproduced are in config/papers.
# read: primary = the paper's abstract or repository; second_hand = quoted by others, so check the
# paper before citing it. Protocol details that weren't found are `unknown`.
topic: segmentation
rows:
  - method: iW-Net, automatic stage (Aresta 2019)
    metric: IoU
    value: 0.55
    spread: null
    nodules: unknown
    readers: "between readers IoU 0.59"
    consensus: unknown
    split: unknown
    input: unknown
    source: arXiv 1811.12789
    url: https://arxiv.org/abs/1811.12789
    read: primary
    note: Reader and model in the same metric; public code.
  - method: CF-CNN (Wang 2017)
    metric: Dice
    value: 0.8215
    spread: null
    nodules: "893"
    readers: "model 1.98 points from its readers; which comparison is unknown"
    consensus: unknown
    split: unknown
    input: unknown
    source: 10.1016/j.media.2017.06.014
    url: https://doi.org/10.1016/j.media.2017.06.014
    read: second_hand
    note: null
  - method: DB-ResNet (Cao 2019)
    metric: Dice
    value: 0.8274
    spread: null
    nodules: "986"
    readers: "model 0.49 points above the readers' own; which comparison is unknown"
    consensus: unknown
    split: unknown
    input: unknown
    source: arXiv 1905.08413
    url: https://arxiv.org/abs/1905.08413
    read: primary
    note: null
  - method: U-Det (2020)
    metric: Dice
    value: 0.8282
    spread: null
    nodules: 1186 (LUNA16)
    readers: unknown
    consensus: unknown
    split: unknown
    input: 2D slices
    source: arXiv 2003.09293
    url: https://arxiv.org/abs/2003.09293
    read: primary
    note: Works on 2D slices.
  - method: Usman 2020
    metric: Dice
    value: 0.875
    spread: null
    nodules: unknown
    readers: unknown
    consensus: unknown
    split: unknown
    input: a 2D region drawn by a person
    source: 10.1038/s41598-020-69817-y
    url: https://doi.org/10.1038/s41598-020-69817-y
    read: second_hand
    note: A person draws a 2D region. Results above 0.87 are only context until the split is known.
  - method: Ni 2022
    metric: Dice
    value: 0.8304
    spread: null
    nodules: unknown
    readers: "0.39 points between model and readers; which comparison is unknown"
    consensus: unknown
    split: unknown
    input: unknown
    source: PMC8666775
    url: https://www.ncbi.nlm.nih.gov/pmc/articles/PMC8666775/
    read: primary
    note: null
  - method: SCA-VNet (2024)
    metric: Dice
    value: 0.875
    spread: null
    nodules: unknown
    readers: unknown
    consensus: unknown
    split: unknown
    input: unknown
    source: 10.3934/era.2024138
    url: https://doi.org/10.3934/era.2024138
    read: primary
    note: Results above 0.87 are only context until the split is known.
  - method: DGCA V-Net (2025)
    metric: Dice
    value: 0.7921
    spread: null
    nodules: LUNA16, number unknown
    readers: unknown
    consensus: unknown
    split: unknown
    input: unknown
    source: PMC12514721
    url: https://www.ncbi.nlm.nih.gov/pmc/articles/PMC12514721/
    read: primary
    note: null
  - method: DGCA V-Net (2025)
    metric: IoU
    value: 0.6662
    spread: null
    nodules: LUNA16, number unknown
    readers: unknown
    consensus: unknown
    split: unknown
    input: unknown
    source: PMC12514721
    url: https://www.ncbi.nlm.nih.gov/pmc/articles/PMC12514721/
    read: primary
    note: null
  - method: U-Net with ResNet34
    metric: Dice
    value: 0.763
    spread: 0.217
    nodules: unknown
    readers: unknown
    consensus: unknown
    split: LIDC-IDRI as external test
    input: unknown
    source: PMC8250017
    url: https://www.ncbi.nlm.nih.gov/pmc/articles/PMC8250017/
    read: primary
    note: null
  - method: PN-Quant
    metric: Dice
    value: 0.8439
    spread: 0.1344
    nodules: unknown
    readers: unknown
    consensus: unknown
    split: unknown
    input: whole CT; nodules are detected first
    source: 10.1109/BIBM62325.2024.10822571
    url: https://doi.org/10.1109/BIBM62325.2024.10822571
    read: primary
    note: Detects, then segments, on whole CT.
  - method: MV-SIR (2020)
    metric: Dice
    value: 0.926
    spread: null
    nodules: unknown
    readers: unknown
    consensus: unknown
    split: unknown
    input: unknown
    source: Cancer Imaging 2020;20:53
    url: null
    read: second_hand
    note: Mean surface distance 0.072. Results above 0.87 are only context until the split is known.
