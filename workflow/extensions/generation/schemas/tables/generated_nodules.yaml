table: generated_nodules
made_by: score_other_tasks
meaning: "one row per held-out nodule as it is, and one that a network generated in its place: not a patient's nodule"
columns:
  - run
  - {name: sample_id, meaning: the nodule whose place and diameter were used}
  - patient_id
  - {name: subject, dtype: string, unit: null, nullable: false, meaning: "real or generated"}
  - {name: nearest_id, dtype: string, unit: null, nullable: false, meaning: the training nodule that is most like it}
  - {name: likeness, dtype: number, unit: null, nullable: false, meaning: "correlation with that nodule or its mirror image, in coarse pixels; 1 would be a copy"}
  - {name: said, dtype: numbers, unit: null, nullable: false, meaning: "the description: diameter (mm), texture, margin, spiculation, lobulation, calcification"}
  - {name: measured, dtype: numbers, unit: null, nullable: false, meaning: "the same, as measured, and as the rating network reads it; nan without one"}
  - {name: num_rows, dtype: integer, unit: px, nullable: false, meaning: height of the middle slice}
  - {name: num_columns, dtype: integer, unit: px, nullable: false, meaning: width of the middle slice}
  - {name: pixels, dtype: numbers, unit: null, nullable: false, meaning: "the middle slice, row by row, from 0 to 1"}
