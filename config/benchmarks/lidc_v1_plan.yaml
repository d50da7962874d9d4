# The analysis plan of the benchmark lidc_v1, which is version 1 of config/analysis_plan.yaml. It also
# stays in force for every study whose test set was used under it. Its content never changes.
question: Does the model agree with the readers as well as they agree with each other?
part: test
# The experiment that gets the verdict, for its first access to the test set. Name yours before the test
# set is used; the accesses of all others, and all later ones, are exploratory.
network: unet
# All must pass, so no correction for multiple tests is needed.
co_primary:
  - name: others
    meaning: For each nodule and left-out reader, Dice of the model minus Dice of that reader, both against the majority of the other three; mean over readers, then nodules.
  - name: readers
    meaning: Mean Dice of the model with each reader minus mean Dice between pairs of readers; mean over nodules.
  - name: volume
    meaning: For each nodule and left-out reader, error of that reader's volume minus error of the model's, both against the majority of the other three, as a fraction of the mean of both volumes; mean over readers, then nodules.
nodules:
  num_readers: 4
  meaning: Nodules marked by four readers that lie entirely within the cube; the others are counted and reported separately.
margin_dice: 0.03
margin_reason: A reader has a Dice of 0.808 with the majority of the other three and 0.773 with a single one (LIDC-IDRI, 897 nodules). The margin of 0.03 is smaller than this difference of 0.035, so a model within the margin differs less from a reader than the choice of reference does. A smaller margin would exceed the resolution of outlines on the 1 mm grid.
margin_volume: 0.04
margin_volume_reason: A reader's volume differs from that of the majority of the other three by 23 %, and from a single reader's by 28 % (LIDC-IDRI, 897 nodules). The margin of 4 percentage points is smaller than this difference of 5, and a sixth of the change of 25 % that counts as growth.
averaging: The Dice of 0.808 with a majority and of 0.773 with a single reader differ by more than the margin for Dice. A network learns from all readers, so it averages them, and gains as much without seeing more than a reader does. Its volume is therefore tested as well, and the report says how much averaging gives on the nodules tested.
one_sided_alpha: 0.025
interval: percentile bootstrap over patients; the lower end of the two-sided 95 % interval must lie above minus the margin
resamples: 10000
seed: 20210
min_seeds: 3
min_patients: 20
# Exploratory: no verdict, no correction; groups by the readers' median rating or by measurement.
# A value on a boundary belongs to the upper group.
groups:
  diameter_mm: [6, 8, 15, 30]
  texture: [2, 3, 4, 5]
  subtlety: [2, 3, 4, 5]
  spiculation: [2, 3, 4, 5]
  malignancy: [3, 3.5]
  slice_thickness_mm: [1.5, 2.5]
# Comparison of experiments: the tests of all pairs and measures are corrected together.
experiments_alpha: 0.05
experiments_correction: holm
limits: The readers saw each other's marks in the released reading phase, so the test shows agreement with unblinded readers, not superiority. There is no verdict for phantom images and volumes cut out around the annotations.
