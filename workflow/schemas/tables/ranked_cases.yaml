table: ranked_cases
made_by: score_ranking
meaning: "one row per test case of an ensemble, the most doubtful first"
columns:
  - experiment
  - data_kind
  - sample_id
  - patient_id
  - {name: expected_quality, dtype: number, meaning: "the runs' lowest agreement on a structure, the class, a rating or the marks, from 0 to 1"}
  - {name: size, dtype: number, unit: mm³, nullable: true, meaning: "volume of the smallest predicted structure; for ratings, of the readers' masks; missing for classes and boxes"}
  - {name: risk, dtype: number, meaning: "1 minus the lowest Dice of a structure with the consensus; for classes, 1 if the answer is wrong; for ratings, the mean distance from the readers' mean, as a share of the scale; for boxes, 1 minus the scan's F1"}
  - {name: risk_name, dtype: string, meaning: "which of these the risk is"}
