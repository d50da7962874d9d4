table: compared_sensitivity
made_by: compare
meaning: one row per structure, model, sensitivity analysis or subgroup, and endpoint
columns:
  - {columns_of: compared_fifth_reader, only: [structure, name]}
  - {name: analysis, dtype: string, meaning: "what was left out, or the subgroup"}
  - {columns_of: compared_fifth_reader, only: [question, endpoint, model, reader, difference, low, high, margin, p_non_inferior, answer, num_lesions, num_cases, num_patients]}
