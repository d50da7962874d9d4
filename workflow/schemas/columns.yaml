# Columns that many tables share. A table's schema names them, or says only what is different:
#   columns:
#     - run                                # experiment, fold, seed and data_kind
#     - {name: fold, nullable: true}       # the same column, but values may be missing
#     - {columns_of: scan_findings}        # all columns of another table, or `only: [rank, side]`
run: [experiment, fold, seed, data_kind]
common_measures:
  - dice
  - iou
  - hd95_mm
  - assd_mm
measures:
  - common_measures
  - hd95_pooled_mm
  - surface_dice_1mm
  - surface_dice_readers
  - center_distance_mm
  - volume_error_mm3
  - absolute_volume_error_mm3
  - volume_error_share
experiment: {dtype: string, unit: null, nullable: false, meaning: name of the experiment}
fold: {dtype: integer, unit: null, nullable: false, meaning: "the run's held-out fold, from 0; -1 for an ensemble"}
seed: {dtype: integer, unit: null, nullable: false, meaning: "seed of the run's weights and batches; -1 for an ensemble"}
data_kind: {dtype: string, unit: null, nullable: false, meaning: "kind of images: phantom, scan, cut_out (around the readers' annotations) or pasted (nodules in other lungs)"}
sample_id: {dtype: string, unit: null, nullable: false, meaning: "id of the sample, for example of a nodule"}
patient_id: {dtype: string, unit: null, nullable: false, meaning: "id of the patient, PatientID in DICOM files"}
structure: {dtype: string, unit: null, nullable: false, meaning: "what is segmented, as named in the data set; nodule for nodules"}
series_uid: {dtype: string, unit: null, nullable: false, meaning: SeriesInstanceUID of the annotated series}
images_uid: {dtype: string, unit: null, nullable: false, meaning: "SeriesInstanceUID of the image files; under 2.25 for a phantom, otherwise equal to series_uid"}
num_patients: {dtype: integer, unit: null, nullable: false, meaning: patients with a value}
num_samples: {dtype: integer, unit: null, nullable: false, meaning: samples with a value}
num_failed_patients: {dtype: integer, unit: null, nullable: true, may_be_absent: true, meaning: "for the model's Dice: patients with a failure, which is a mask with an IoU below 0.1; of several seeds, the worst counts"}
failure_bound: {dtype: number, unit: null, nullable: true, may_be_absent: true, meaning: "exact one-sided 95 % upper limit of the share of such patients"}
num_patients_won: {dtype: integer, unit: null, nullable: true, may_be_absent: true, meaning: "for a paired difference: patients in whom the one with the better mean is better"}
cancelling_failure_rate: {dtype: number, unit: null, nullable: true, may_be_absent: true, meaning: "share of further failures of that one at which both means would be equal"}
num_nodules: {dtype: integer, unit: null, nullable: false, meaning: nodules with a value}
low: {dtype: number, unit: null, nullable: true, meaning: "lower end of the 95 % bootstrap interval over patients; missing if there are too few patients"}
high: {dtype: number, unit: null, nullable: true, meaning: upper end of the interval}
dice: {dtype: number, unit: null, nullable: true, meaning: 2 |A∩B| / (|A| + |B|)}
iou: {dtype: number, unit: null, nullable: true, meaning: '|A∩B| / |A∪B|'}
hd95_mm: {dtype: number, unit: mm, nullable: true, meaning: Larger of the 95th percentiles of the distances from each surface to the other}
hd95_pooled_mm: {dtype: number, unit: mm, nullable: true, meaning: '95th percentile of both directions together; never above HD95, used in some papers'}
assd_mm: {dtype: number, unit: mm, nullable: true, meaning: 'Mean distance from each surface to the other, over both directions together'}
surface_dice_1mm: {dtype: number, unit: null, nullable: true, meaning: 'Fraction of both surfaces'' area within 1 mm of the other one, or within one pixel if that is below 0.03 mm or has no size (Nikolov 2021, 10.2196/26151)'}
surface_dice_readers: {dtype: number, unit: null, nullable: true, meaning: 'Same, within `readers_distance_mm`: the typical distance between two readers'' surfaces'}
center_distance_mm: {dtype: number, unit: mm, nullable: true, meaning: Distance between the centres of mass}
volume_error_mm3: {dtype: number, unit: mm³, nullable: true, meaning: Volume of the mask minus that of the reference}
absolute_volume_error_mm3: {dtype: number, unit: mm³, nullable: true, meaning: Volume error without its sign}
volume_error_share: {dtype: number, unit: null, nullable: true, meaning: Volume error divided by the reference's volume; missing if that is empty}
# Of `quorum compare`.
pair_measures: [common_measures, surface_dice, added_path_length_mm]
matched_objects: [num_objects_a, num_objects_b, num_matched, num_other_class, f1]
num_objects_a: {dtype: integer, meaning: "objects of this class that the first marked"}
num_objects_b: {dtype: integer, meaning: "those that the second marked"}
num_matched: {dtype: integer, meaning: "one-to-one matches between these, with an IoU of at least 0.1"}
num_other_class: {dtype: integer, meaning: "objects that both marked, but only one of them as this class; they aren't among the matches"}
f1: {dtype: number, nullable: true, meaning: "twice the matches over the objects of both; missing without objects"}
lesion_outcomes: [num_lesions_found, num_lesions_missed, num_lesions_extra]
intervals: ["*_low", "*_high"]
"*_low": {dtype: number, nullable: true, meaning: "lower end of that column's 95 % bootstrap interval over patients; missing below 10 patients"}
"*_high": {dtype: number, nullable: true, meaning: "its upper end"}
case: {dtype: string, meaning: "name of the case"}
num_cases: {dtype: integer, meaning: "cases that were compared"}
is_model: {dtype: boolean, meaning: "whether the mask is a model's"}
surface_dice: {dtype: number, nullable: true, meaning: "share of both surfaces' area within the tolerance of the other one"}
added_path_length_mm: {dtype: number, unit: mm, nullable: true, meaning: "contour to draw, slice by slice, to turn the first mask into the second"}
dice_others: {dtype: number, nullable: true, meaning: "Dice with the majority of the other readers; the mean of both rules for ties"}
dice_within: {dtype: number, nullable: true, meaning: "Dice between the readings of one reader; missing without repeats"}
num_penalized: {dtype: integer, meaning: "cases in which one of two masks is empty, so that their distance is the image's diagonal"}
conformity_index: {dtype: number, nullable: true, meaning: "the pairs' summed intersections over their summed unions"}
volume_bias: {dtype: number, nullable: true, meaning: "volume over the mean of the case's readers, minus 1"}
num_empty_masks: {dtype: integer, meaning: "masks without a voxel"}
num_lesions_found: {dtype: number, nullable: true, meaning: "lesions that it finds, of those that at least half of the readers marked; a reader's own mask isn't part of the reference"}
num_lesions_missed: {dtype: number, nullable: true, meaning: "the rest of those lesions"}
num_lesions_extra: {dtype: number, nullable: true, meaning: "its false positives: its lesions where no other reader marked one"}
image_warnings: {dtype: string, nullable: true, may_be_absent: true, meaning: "why its image's results need a look, such as how the image is unlike the training images; as `warnings` in cases.csv"}
