table: compared_ratings
made_by: compare
meaning: one row per class or rating, subgroup and statistic
columns:
  - {name: rating, dtype: string, meaning: "column of the user's table"}
  - {name: scale, dtype: string, meaning: "how it was read: nominal, ordinal or interval, with its classes"}
  - {name: readers, dtype: string, meaning: "between readers, or within each reader's repeated readings"}
  - {name: subgroup, dtype: string, nullable: true, meaning: "a column of the cases and its value; missing for all cases"}
  - {name: statistic, dtype: string, meaning: "observed_agreement, cohen_kappa, fleiss_kappa, linear_kappa, quadratic_kappa, gwet_ac1, alpha_nominal, alpha_ordinal, alpha_interval, icc_1_1 or icc_2_1"}
  - {name: value, dtype: number, nullable: true, meaning: "its value; missing if all ratings are equal"}
  - low
  - high
  - {name: num_readers, dtype: integer, meaning: "readers who rated it; within readers, the readings"}
  - num_cases
  - num_patients
