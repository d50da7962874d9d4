table: membership
made_by: infer_membership
meaning: "one row per run: how well its training samples can be told from others by the model's loss on them"
columns:
  - run
  - {name: epsilon, dtype: number, unit: null, nullable: true, meaning: "bound of differential privacy; missing without it"}
  - {name: num_known, dtype: integer, unit: null, nullable: false, meaning: samples that the run was trained on}
  - {name: num_others, dtype: integer, unit: null, nullable: false, meaning: samples of the held-out fold}
  - {name: value, dtype: number, unit: null, nullable: true, meaning: "share of pairs of both in which the model's loss is lower on the training sample; 0.5 is chance"}
  - low
  - high
