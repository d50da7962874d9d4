table: extremes
made_by: summarize_agreement
meaning: one row per contour, in one slice of the nodules with the best and worst agreement
columns:
  - {name: kind, dtype: string, unit: null, nullable: false, meaning: most or least agreement}
  - {name: rank, dtype: integer, unit: null, nullable: false, meaning: "1 is the most extreme"}
  - sample_id
  - patient_id
  - {name: mean_iou, dtype: number, unit: null, nullable: false, meaning: "mean IoU over pairs of readers, for the whole nodule"}
  - {name: mean_dice, dtype: number, unit: null, nullable: false, meaning: "mean Dice over pairs"}
  - {name: diameter_mm, dtype: number, unit: mm, nullable: false, meaning: "mean diameter"}
  - {name: pixel_spacing_mm, dtype: number, unit: mm, nullable: false, meaning: "in-plane spacing"}
  - {name: z_mm, dtype: number, unit: mm, nullable: false, meaning: "the slice shown"}
  - {name: reader, dtype: integer, unit: null, nullable: false, meaning: "from 1, in the order of annotation_ids"}
  - {name: is_inclusion, dtype: boolean, unit: null, nullable: false, meaning: whether the enclosed area belongs to the nodule}
  - {name: rows, dtype: integers, unit: pixel, nullable: false, meaning: "row index of each point"}
  - {name: columns, dtype: integers, unit: pixel, nullable: false, meaning: "column index of each point"}
