# BiX-Net with skip connections found by a search on real nodules (Wang 2021, BiX-NAS).
# Made by search_skips: 338 nodules for training, 24 for validation (fold 0 of
# 5 never used), 70 steps of 4 crops per phase, population 6,
# 3 generations, seed 0; validation Dice 0.382 with the shared weights.
network:
  name: bixnas
  channels: [16, 32, 64]
  decoder_skips:
  - - [0, 1]
    - [0, 2]
  - - [0, 1]
    - [0, 2]
  encoder_skips:
  - - [1]
    - [0, 1]
    - [0, 1]
