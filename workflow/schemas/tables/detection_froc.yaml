table: detection_froc
made_by: score_other_tasks
meaning: "one row per detector and false positive rate, by LUNA16's rules; the mean sensitivity over a detector's rows is its CPM"
columns:
  - experiment
  - data_kind
  - {name: subject, dtype: string, unit: null, nullable: false, meaning: "network, or blobs (difference of Gaussians)"}
  - {name: false_positives_per_scan, dtype: number, unit: null, nullable: false, meaning: "1/8, 1/4, 1/2, 1, 2, 4, 8"}
  - {name: sensitivity, dtype: number, unit: null, nullable: true, meaning: "fraction of nodules found, if there are any"}
  - {name: low, meaning: lower end of the 95 % bootstrap interval over patients; missing below ten}
  - high
  - {name: num_scans, dtype: integer, unit: null, nullable: false, meaning: number of scans}
  - num_nodules
