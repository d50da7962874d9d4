# The fifth-reader test, defined before the test set is used. `freeze_plan` stores its digest before
# anything is predicted on the test set, and refuses a different plan once it has been used.
# The method; docs/explanations/fifth-reader.md explains it.
version: 4
question: Does the model agree with these readers as well as they agree with each other?
part: test
# The reference: an experiment or an external model. If the study has none of this name, its first
# experiment is the reference. All others are tested against it, and only its first access to the test
# set gets the verdict. Name yours before the test set is used; all other accesses are exploratory.
network: unet
# All must pass, so no correction for multiple tests is needed. Each structure has its own verdict.
# If the other readers tie, as two can, the results of both rules for ties are averaged.
co_primary:
  - name: others
    meaning: For each nodule and left-out reader, Dice of the model minus Dice of that reader, both against the majority of the other three; mean over readers, then nodules.
  - name: readers
    meaning: Mean Dice of the model with each reader minus mean Dice between pairs of readers; mean over nodules.
  - name: volume
    meaning: For each nodule and left-out reader, error of that reader's volume minus error of the model's, both against the majority of the other three, as a fraction of the mean of both volumes; mean over readers, then nodules.
# For other lesions than nodules, two readers are enough.
nodules:
  num_readers: 4
  meaning: Nodules marked by four readers that lie entirely within the cube; the others are counted and reported separately.
margin_dice: 0.03
margin_reason: A reader has a Dice of 0.808 with the majority of the other three and 0.773 with a single one (LIDC-IDRI, 897 nodules). The margin of 0.03 is smaller than this difference of 0.035, so a model within the margin differs less from a reader than the choice of reference does. A smaller margin would exceed the resolution of outlines on the 1 mm grid.
margin_volume: 0.04
margin_volume_reason: A reader's volume differs from that of the majority of the other three by 23 %, and from a single reader's by 28 % (LIDC-IDRI, 897 nodules). The margin of 4 percentage points is smaller than this difference of 5, and a sixth of the change of 25 % that counts as growth.
# The structures whose missed and invented lesions must pass too: names, all, none or auto. That is never
# asked of a model that is told the place, as in a nodule's cube.
lesions: [auto]
margin_lesions: 0.05
margin_lesions_reason: A model may miss, and may invent, one more lesion in twenty than a reader does. Five percentage points are a usual margin for sensitivity in reader studies (McKinney 2020, doi 10.1038/s41586-019-1799-6).
# A component is a speck, and no lesion, if it is smaller than a ball (in 2D a disc) of this diameter,
# and also has fewer than 27 voxels (9 pixels). Models remove specks, so a change trains them again.
min_lesion_mm: 2.0
# Structures that aren't lesions must pass on HD95 and on the maximal Hausdorff distance.
margin_boundary: 0.25
margin_boundary_reason: The geometric mean of a model's distances to the readers may be a quarter longer than that between readers. A ratio of 1.25 is the customary limit for geometric means in studies of bioequivalence.
averaging: The Dice of 0.808 with a majority and of 0.773 with a single reader differ by more than the margin for Dice. A network learns from all readers, so it averages them, and gains as much without seeing more than a reader does. Its volume is therefore tested as well, and the report says how much averaging gives on the nodules tested.
one_sided_alpha: 0.025
interval: studentised bootstrap over patients, at least as wide as Student's t with half the degrees of freedom; the lower end of the two-sided 95 % interval must lie above minus the margin
resamples: 10000
seed: 20210
min_seeds: 3
min_patients: 20
# A pass must also withstand the sensitivity analyses: without each reader, without complete failures,
# and in thirds by size and each subgroup that isn't listed below.
# These are exploratory: no verdict, no correction. A value on a boundary belongs to the upper group.
# Without edges, the readers' median ratings have the named groups of all other tables.
groups:
  diameter_mm: [6, 8, 15, 30]
  texture: null
  subtlety: null
  spiculation: null
  malignancy: null
  slice_thickness_mm: [1.5, 2.5]
# Comparison of experiments: all tests against the reference are corrected together.
experiments_alpha: 0.05
experiments_correction: holm
limits: The readers saw each other's marks in the released reading phase, so the test shows agreement with unblinded readers, not superiority. There is no verdict for phantom images and volumes cut out around the annotations.
