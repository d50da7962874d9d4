table: compared_objects
made_by: compare
meaning: for instances or boxes, one row per class and pair of readers, with the objects of all cases pooled; further rows pool several pairs
columns:
  - structure
  - {name: reader_a, dtype: string, nullable: true, meaning: "name of a reader or model; missing for all pairs of readers"}
  - {name: reader_b, dtype: string, nullable: true, meaning: "name of the other reader; missing for all readers"}
  - {name: subgroup, dtype: string, nullable: true, meaning: "a column of the cases and its value; missing for all cases"}
  - num_cases
  - matched_objects
  - {name: mean_iou, dtype: number, nullable: true, meaning: "mean IoU of the matches"}
  - {name: panoptic_quality, dtype: number, nullable: true, meaning: "F1 times the mean IoU, if only matches with an IoU above 0.5 count; missing for boxes"}
  - intervals
