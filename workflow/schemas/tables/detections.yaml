table: detections
made_by: score_other_tasks
meaning: "one row per nodule, and per candidate of each detector, in the scans of a run's held-out fold"
columns:
  - run
  - {name: sample_id, meaning: id of the scan}
  - patient_id
  - {name: is_cube, dtype: boolean, unit: null, nullable: false, meaning: "whether the sample is only a cube around a nodule, in which false positives aren't counted"}
  - {name: subject, dtype: string, unit: null, nullable: false, meaning: "nodule; for a candidate, network or blobs (difference of Gaussians)"}
  - {name: center_x_mm, dtype: number, unit: mm, nullable: false, meaning: "x of the centre (LPS, towards the patient's left)"}
  - {name: center_y_mm, dtype: number, unit: mm, nullable: false, meaning: "y of the centre (LPS, towards the back)"}
  - {name: center_z_mm, dtype: number, unit: mm, nullable: false, meaning: "z of the centre (LPS, towards the head)"}
  - {name: num_readers, dtype: integer, unit: null, nullable: true, meaning: "readers who marked the nodule; none for candidates and pasted nodules"}
  - {name: diameter_mm, dtype: number, unit: mm, nullable: true, meaning: diameter of a ball of the nodule's volume; only for nodules}
  - {name: texture, dtype: number, unit: null, nullable: true, meaning: "mean rating of the nodule's texture, from 1 (ground glass) over 3 (part-solid) to 5 (solid); only for nodules"}
  - {name: probability, dtype: number, unit: null, nullable: true, meaning: "the detector's score, only comparable within one detector; only for candidates"}
  - {name: outcome, dtype: string, unit: null, nullable: false, meaning: "for a candidate, hit or false_positive; for a nodule, found or missed by the network at one false positive per scan; not_counted for nodules that fewer than three readers marked, and candidates on them"}
