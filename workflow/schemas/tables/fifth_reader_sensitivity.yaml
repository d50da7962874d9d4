table: fifth_reader_sensitivity
made_by: judge_fifth_reader
meaning: one row per experiment, part, structure, sensitivity analysis or subgroup, and endpoint
columns:
  - {columns_of: fifth_reader, only: [experiment, part, data_kind, structure]}
  - {columns_of: compared_sensitivity, only: [analysis, question, endpoint, model, reader, difference, low, high, margin, p_non_inferior, answer, num_lesions, num_cases, num_patients]}
