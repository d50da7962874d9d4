table: predicted_boxes
made_by: predict
meaning: "one row per finding in a new chest CT"
columns:
  - {name: image, dtype: string, meaning: "name of the image, and of its mask"}
  - {name: finding, dtype: integer, meaning: "its number, and its value in the mask"}
  - {name: kind, dtype: string, meaning: "nodule, mass, indeterminate opacity, or candidate if nothing could be segmented"}
  - {name: probability, dtype: number, nullable: true, meaning: "the detector's; missing for a click"}
  - {name: center_lps_mm, dtype: numbers, unit: mm, meaning: "LPS x y z"}
  - {name: box_lps_mm, dtype: numbers, unit: mm, nullable: true, meaning: "x0 y0 z0 x1 y1 z1 around its mask; missing for a candidate"}
  - {name: diameter_mm, dtype: number, unit: mm, nullable: true, meaning: "mean of its long and short axis"}
  - {name: dice_between_runs, dtype: number, nullable: true, meaning: "mean Dice of all pairs of the segmenter's runs; missing for one run"}
  - image_warnings
