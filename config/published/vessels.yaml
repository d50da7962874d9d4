# Published results for retinal vessels on CHASE_DB1, with their sources; keys as in segmentation.yaml.
topic: segmentation
data_sets: [fundus]
rows:
  - method: U-Net (Alom 2018)
    metric: Dice
    value: 0.7783
    spread: null
    nodules: 28 photographs
    readers: unknown
    consensus: the first observer
    split: unknown
    input: unknown
    source: arXiv 1802.06955, as quoted in 10.1155/2022/5188362, table 5
    url: https://arxiv.org/abs/1802.06955
    read: second_hand
    note: The Dice is given as F1 score.
  - method: IterNet (Li 2020)
    metric: Dice
    value: 0.8073
    spread: null
    nodules: 28 photographs
    readers: unknown
    consensus: the first observer
    split: unknown
    input: unknown
    source: arXiv 1912.05763, as quoted in 10.1155/2022/5188362, table 5
    url: https://arxiv.org/abs/1912.05763
    read: second_hand
    note: The Dice is given as F1 score.
  - method: Multiscale U-Net with positional attention (2022)
    metric: Dice
    value: 0.8355
    spread: null
    nodules: 28 photographs
    readers: unknown
    consensus: the first observer
    split: unknown
    input: unknown
    source: 10.1155/2022/5188362, table 5
    url: https://doi.org/10.1155/2022/5188362
    read: primary
    note: The Dice is given as F1 score.
