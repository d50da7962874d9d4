table: predicted_points
made_by: predict
meaning: "one row per point in a scan that a model of cubes was applied to"
columns:
  - {name: image, dtype: string, meaning: name of the image}
  - {name: point, dtype: integer, meaning: "its number among the image's points, in their order"}
  - {name: point_lps_mm, dtype: numbers, unit: mm, meaning: "LPS x y z"}
  - {name: outcome, dtype: string, meaning: "`segmented`, `same lesion as an earlier point`, `nothing segmented` or `outside the scan`"}
  - {name: object, dtype: integer, nullable: true, meaning: "the `number` of its lesion in objects.csv"}
  - {name: dice_between_runs, dtype: number, nullable: true, meaning: "mean Dice between the masks of two runs; missing for a single run"}
  - image_warnings
