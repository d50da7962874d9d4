table: fifth_reader_power
made_by: judge_fifth_reader
meaning: one row per structure and number of patients, predicted from the readers' masks in cross-validation
columns:
  - data_kind
  - {columns_of: fifth_reader, only: [structure]}
  - {columns_of: compared_power, only: [num_patients, chance]}
