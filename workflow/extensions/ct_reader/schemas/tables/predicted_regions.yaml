table: predicted_regions
made_by: read_scan
meaning: one row per region that a model was applied to, including those without findings
columns:
  - run
  - {name: series_uid, meaning: "SeriesInstanceUID, or the volume's file name"}
  - {name: region, dtype: string, unit: null, nullable: false, meaning: "candidate1, .., point1, .., box1, .., or scan: also the name of its files"}
  - {name: point_lps_mm, dtype: numbers, unit: mm, nullable: true, meaning: LPS x y z of the candidate or click; missing for boxes and scans}
  - {name: num_parts, dtype: integer, unit: null, nullable: false, meaning: predicted components}
