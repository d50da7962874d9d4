table: masses_scores
made_by: score_other_tasks
meaning: one row per run of a network for masses and held-out scan without a known large lesion
columns:
  - sample_id
  - patient_id
  - experiment
  - data_kind
  - fold
  - seed
  - {name: synthetic_dice, dtype: number, unit: null, nullable: false, meaning: "Dice with synthetic masses in crops of the scan; it says little about real tumours"}
  - {name: num_false_masses, dtype: integer, unit: null, nullable: false, meaning: "masses found in the scan as it is, except at its known nodules"}
