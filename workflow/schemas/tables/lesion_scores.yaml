table: lesion_scores
made_by: score_segmentations
meaning: "one row per lesion, instance or box of the reference, and per prediction where there is none; only for structures that are lesions or classes of objects. Without a spacing, lengths are in pixels"
columns:
  - run
  - sample_id
  - patient_id
  - structure
  - {name: outcome, dtype: string, meaning: "found or missed for a lesion of the reference; false_positive for a prediction elsewhere, or dropped if its confidence kept it out of the mask"}
  - {name: confidence, dtype: number, nullable: true, meaning: "that of the prediction; a missed lesion has one if it was predicted, but dropped"}
  - {name: diameter_mm, dtype: number, unit: mm, meaning: "of a ball of its volume, or in 2D a disc of its area; the median over the readers who marked it"}
  - {name: x_mm, dtype: number, unit: mm, meaning: "its centre, in LPS"}
  - {name: y_mm, dtype: number, unit: mm, meaning: "its centre, in LPS"}
  - {name: z_mm, dtype: number, unit: mm, meaning: "its centre, in LPS"}
  - {name: iou, dtype: number, nullable: true, meaning: "for an instance or a box: its IoU with the prediction that is matched with it"}
  - {name: hit_at_percent, dtype: integers, nullable: true, meaning: "for a predicted box: the thresholds of the IoU, in percent, at which it is a true positive for the average precision"}
