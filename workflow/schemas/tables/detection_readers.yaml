table: detection_readers
made_by: score_other_tasks
meaning: "as detection_froc, but against the other readers: each reader is left out in turn, and nodules that at least two of the others marked are to be found; one row for the average reader"
columns:
  - experiment
  - data_kind
  - {name: subject, dtype: string, unit: null, nullable: false, meaning: "network, blobs (difference of Gaussians), or reader (the average reader left out)"}
  - {name: false_positives_per_scan, dtype: number, unit: null, nullable: false, meaning: "1/8, 1/4, 1/2, 1, 2, 4, 8; the average reader has one"}
  - {name: sensitivity, dtype: number, unit: null, nullable: true, meaning: "fraction of nodules found, if there are any"}
  - {name: low, meaning: lower end of the 95 % bootstrap interval over patients; missing below ten}
  - high
