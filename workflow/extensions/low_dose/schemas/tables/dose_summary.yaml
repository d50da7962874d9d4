table: dose_summary
made_by: score_other_tasks
meaning: "one row per version of the held-out scans: what a detector found at full dose, at low dose, after the best Gaussian filter and after restoration; and the share of the lost nodules that restoration gave back"
columns:
  - experiment
  - data_kind
  - {name: version, dtype: string, unit: null, nullable: false, meaning: "full dose, low dose, filtered or restored"}
  - {name: measure, dtype: string, unit: null, nullable: false, meaning: "nodules found; gain of restoration: in that share, over this version; or share given back: of the nodules that the dose cost"}
  - {name: value, dtype: number, unit: null, nullable: true, meaning: the measure; missing if the dose cost nothing}
  - low
  - high
  - {name: num_scans, dtype: integer, unit: null, nullable: true, meaning: held-out scans}
  - {name: num_nodules, nullable: true, meaning: "nodules to be found; for the share given back, those that the dose cost"}
  - {name: num_erased, dtype: integer, unit: null, nullable: true, meaning: nodules found at full dose only}
  - {name: num_invented, dtype: integer, unit: null, nullable: true, meaning: "false candidates without one within 5 mm at full dose"}
  - {name: false_positives_per_scan, dtype: number, unit: null, nullable: true, meaning: "about one: each version has its own limit for the probability"}
  - {name: volume_error, dtype: number, unit: null, nullable: true, meaning: "median relative difference from the volume at full dose, by voxels above -500 HU"}
  - {name: suspicion, dtype: number, unit: null, nullable: true, meaning: "mean suspicion of the nodules, 1 to 5, by a rating network"}
  - {name: suspicion_error, dtype: number, unit: null, nullable: true, meaning: "mean absolute difference from the suspicion at full dose"}
  - {name: error_hu, dtype: number, unit: HU, nullable: true, meaning: "mean absolute difference from the full dose, in the lungs"}
