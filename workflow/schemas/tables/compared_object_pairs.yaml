table: compared_object_pairs
made_by: compare
meaning: for instances or boxes, one row per case, class and pair of readers, and per model and reader
columns:
  - case
  - structure
  - {name: reader_a, dtype: string, meaning: "name of a reader or model"}
  - {name: reader_b, dtype: string, meaning: "name of the other reader"}
  - matched_objects
  - {name: summed_iou, dtype: number, meaning: "sum of the matches' IoUs"}
  - {name: summed_panoptic_iou, dtype: number, meaning: "sum of those above 0.5"}
  - {name: is_model, dtype: boolean, meaning: "whether the first is a model"}
  - patient_id
