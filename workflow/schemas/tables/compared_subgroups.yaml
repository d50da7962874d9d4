table: compared_subgroups
made_by: compare
meaning: one row per structure and subgroup of the cases, with the readers' mean Dice
columns:
  - structure
  - {name: subgroup, dtype: string, meaning: "a column of the cases and its value, or its third for numbers"}
  - dice
  - intervals
  - num_cases
  - num_patients
