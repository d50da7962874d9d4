table: measurement_agreement
made_by: compare or evaluate
meaning: "one row per structure, measure and source, after one for all readers"
columns:
  - structure
  - {name: measure, dtype: string, meaning: "a column of the table measurements"}
  - {name: source, dtype: string, nullable: true, meaning: "as in that table; missing for all readers"}
  - {name: source_type, dtype: string, nullable: true, meaning: "reader, consensus or model"}
  - {name: mean, dtype: number, nullable: true, meaning: "the source's mean over its images"}
  - {name: bias, dtype: number, nullable: true, meaning: "its mean difference from the mean of the other readers"}
  - {name: bias_low, dtype: number, nullable: true, meaning: "lower end of its 95 % interval over patients"}
  - {name: bias_high, dtype: number, nullable: true, meaning: "upper end"}
  - {name: lower_limit, dtype: number, nullable: true, meaning: "lower limit of agreement: the bias minus 1.96 standard deviations of the images' differences"}
  - {name: upper_limit, dtype: number, nullable: true, meaning: "upper limit of agreement"}
  - {name: icc, dtype: number, nullable: true, meaning: "intraclass correlation between the readers, or between a model and their mean"}
  - {name: icc_low, dtype: number, nullable: true, meaning: "lower end of its 95 % interval over patients"}
  - {name: icc_high, dtype: number, nullable: true, meaning: "upper end"}
  - {name: icc_form, dtype: string, nullable: true, meaning: "icc_2_1, on the images with a value from each reader; icc_1_1 if most images lack one"}
  - {name: unit, dtype: string, nullable: true, meaning: "that of the mean, the bias and the limits"}
  - num_cases
  - num_patients
