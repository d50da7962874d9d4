table: structure_agreement
made_by: make_samples or check_samples
meaning: "one row per sample and structure of any data set except LIDC-IDRI: volumes segmented by the readers, and their agreement, on the image's original grid"
columns:
  - sample_id
  - patient_id
  - {name: structure, dtype: string, unit: null, nullable: false, meaning: "segmented structure, as named in the data set"}
  - {name: num_readers, dtype: integer, unit: null, nullable: false, meaning: "how many readers drew the structure, each counted by their first reading; if none did it has no row"}
  - {name: volume_any_mm3, dtype: number, unit: mm³, nullable: true, meaning: "volume segmented by at least one reader; for photographs, in pixels; boxes have no volumes or Dice"}
  - {name: volume_majority_mm3, dtype: number, unit: mm³, nullable: true, meaning: "volume segmented by at least half of them; of two readers, their default consensus"}
  - {name: volume_all_mm3, dtype: number, unit: mm³, nullable: true, meaning: volume segmented by all of them}
  - {name: pairs_dice, dtype: number, unit: null, nullable: true, meaning: "Dice between two readers, mean over the pairs with a voxel; missing if there is only one reader or nobody segmented anything"}
  - {name: others_dice, dtype: number, unit: null, nullable: true, meaning: "Dice of one reader with the majority of the others, mean over readers and both rules for ties"}
  - {name: window, dtype: numbers, unit: null, nullable: true, meaning: "range of intensities inside its masks: 0.5th and 99.5th percentile of each channel in turn, as in the table samples; empty if they are"}
  - {name: round_trip_dice, dtype: number, unit: null, nullable: true, meaning: "Dice of the stored masks, put back on the original grid, with those of the files; missing if these are empty"}
  - {name: round_trip_volume_ratio, dtype: number, unit: null, nullable: true, meaning: their volume over that in the files}
  - {name: num_lost_parts, dtype: integer, unit: null, nullable: true, meaning: "connected components of the readers' masks of which less than a tenth is left; of lesions, specks don't count"}
  - {name: merged_with, dtype: string, unit: null, nullable: true, meaning: "a structure that it differs from in the files, but hardly in the sample"}
  - {name: num_objects, dtype: integer, unit: null, nullable: true, meaning: "for instances and boxes, which have no round_trip_dice: the objects that at least half of the readers marked"}
  - {name: num_merged_objects, dtype: integer, unit: null, nullable: true, meaning: "those that merge with others in the sample, or are hidden by them"}
  - {name: num_vanished_objects, dtype: integer, unit: null, nullable: true, meaning: "those that are too small for the sample's voxels: put back on the original grid, they have an IoU below 0.5 with the files"}
