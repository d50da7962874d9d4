table: lesion_summary
made_by: score_series
meaning: "one row per series: how many of the readers' lesions were found, and how well they were segmented; model and series are missing if nothing was marked"
columns:
  - {name: experiment, nullable: true}
  - {name: fold, nullable: true, meaning: held-out fold of the model's run}
  - {name: seed, nullable: true, meaning: seed of the run}
  - {name: series_uid, nullable: true, meaning: "SeriesInstanceUID, or the volume's file name"}
  - {name: data_kind, nullable: true, meaning: "phantom or scan"}
  - {name: num_findings, dtype: integer, unit: null, nullable: false, meaning: "predicted components in all regions; at a point, the one nearest to it"}
  - {name: num_not_counted, dtype: integer, unit: null, nullable: false, meaning: those on lesions that fewer than half of the readers marked}
  - {name: num_lesions, dtype: integer, unit: null, nullable: false, meaning: lesions that at least half of the readers marked}
  - {name: num_found, dtype: integer, unit: null, nullable: false, meaning: "lesions with a finding of their own, IoU at least 0.1"}
  - {name: num_false, dtype: integer, unit: null, nullable: false, meaning: counted findings without a lesion}
  - {name: dice_of_hits, dtype: number, unit: null, nullable: true, meaning: "mean Dice of the lesions found with the readers' consensus"}
  - {name: panoptic_quality, dtype: number, unit: null, nullable: true, meaning: "sum of the hits' IoU, divided by hits + false findings / 2 + missed lesions / 2; missing if there was nothing to find and nothing was found"}
