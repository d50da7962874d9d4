table: compared_repeats
made_by: compare
meaning: one row per case, structure and reader who drew it several times, with the means over all pairs of these readings
columns:
  - case
  - structure
  - {name: reader, dtype: string, meaning: "name of the reader"}
  - {name: num_readings, dtype: integer, meaning: "how often the reader drew it"}
  - pair_measures
  - {name: unit, dtype: string, meaning: "mm, or pixel for images without a spacing: then all lengths and volumes are in pixels"}
  - patient_id
