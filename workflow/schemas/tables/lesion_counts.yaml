table: lesion_counts
made_by: score_segmentations
meaning: "one row per sample and structure that is a lesion; with several readers, two more for each reader who is left out"
columns:
  - run
  - sample_id
  - patient_id
  - structure
  - {name: left_out, dtype: string, nullable: true, meaning: "the reader who isn't part of the reference; missing if all are"}
  - {name: is_model, meaning: "whether the model's mask is scored, or else that reader's"}
  - {name: num_lesions, dtype: integer, meaning: "lesions of the reference that at least half of the readers marked"}
  - {name: num_found, dtype: integer, meaning: "those that the mask finds"}
  - {name: num_false_positives, dtype: integer, meaning: "the mask's lesions where no reader marked one"}
  - {name: num_predicted, dtype: integer, meaning: "the mask's lesions, except the disputed and the ignored ones"}
  - {name: num_disputed, dtype: integer, nullable: true, may_be_absent: true, meaning: "the mask's lesions on a speck, or on a lesion of a minority; they are no false positives, but part of its count"}
  - {name: num_ignored, dtype: integer, meaning: "the mask's lesions on ignored voxels"}
  - {name: num_of_minority, dtype: integer, meaning: "lesions that fewer than half of the readers marked"}
  - {name: num_specks, dtype: integer, meaning: "components of the reference that are too small for lesions"}
  - {name: num_predicted_specks, dtype: integer, meaning: "such components of the mask"}
  - {name: summed_iou, dtype: number, nullable: true, meaning: "the sum of the IoUs of the instances or boxes that are found"}
  - {name: object_kind, dtype: string, nullable: true, meaning: "instances or boxes, if these are counted in place of lesions"}
  - {name: min_iou, dtype: number, nullable: true, meaning: "the IoU that a box needs to be found, or that an instance must exceed"}
