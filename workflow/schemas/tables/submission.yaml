table: submission
made_by: score_other_tasks
meaning: "one row per candidate of the network in the held-out scans, as score_detections and the LUNA16 challenge expect them; of the first seed"
columns:
  - {name: seriesuid, dtype: string, unit: null, nullable: false, meaning: "id of the scan: its SeriesInstanceUID if the scan's folder or volume is named after it"}
  - {name: coordX, dtype: number, unit: mm, nullable: false, meaning: "x of the candidate (LPS, towards the patient's left)"}
  - {name: coordY, dtype: number, unit: mm, nullable: false, meaning: "y of the candidate (LPS, towards the back)"}
  - {name: coordZ, dtype: number, unit: mm, nullable: false, meaning: "z of the candidate (LPS, towards the head)"}
  - {name: probability, dtype: number, unit: null, nullable: false, meaning: "the detector's score"}
  - {name: data_kind, meaning: "kind of images; not part of the challenge's format, which ignores it"}
