# Segment a nodule like a fifth reader: the 897 nodules of LIDC-IDRI with four annotations.
# lidc_v1.csv is their split by patient, as the study lidc made it. Neither file ever changes:
# anything else is lidc_v2. See docs/guides/benchmark.md.
nodules_sha256: a475a415dd0cd3c6bd46fcb6b980b08dd57afa97532ae54fd0f551fc8c9d2749
shape_vox: [40, 80, 80]
spacing_mm: 1.0
# lidc_v1_plan.yaml gives the reasons for the margins.
test: {margin_dice: 0.03, margin_volume: 0.04, resamples: 10000, seed: 20210}
