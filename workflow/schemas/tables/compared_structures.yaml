table: compared_structures
made_by: compare
meaning: one row per structure, with means over the cases that have at least two readers
columns:
  - structure
  - {name: is_lesion, dtype: boolean, meaning: "whether it is taken for a lesion, so that the counts of lesions are printed"}
  - {name: num_readers, dtype: integer, meaning: "readers who annotated it"}
  - num_cases
  - num_patients
  - pair_measures
  - num_penalized
  - dice_others
  - dice_within
  - conformity_index
  - {name: volume_icc_2_1, dtype: number, nullable: true, meaning: "ICC(2,1) of volumes, whose interval counts the readers' variance; missing unless all cases have the same readers"}
  - {name: volume_icc_1_1, dtype: number, nullable: true, meaning: "ICC(1,1) of volumes, for readers who change by case"}
  - {name: lesion_agreement, dtype: number, nullable: true, meaning: "of the pairs of readers of whom one marked a lesion, the share in which both did"}
  - num_empty_masks
  - {name: unit, dtype: string, meaning: "mm, or pixel for images without a spacing: then all lengths and volumes are in pixels"}
  - intervals
