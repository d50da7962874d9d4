table: test_set_accesses
made_by: judge_fifth_reader or score_other_tasks
meaning: one row per use of the test set, that is, per scoring of predictions on it
columns:
  - {name: access, dtype: integer, unit: null, nullable: false, meaning: "number of the test-set access, from 1, over all experiments; scoring the same predictions again is the same access"}
  - {name: is_exploratory, dtype: boolean, unit: null, nullable: false, meaning: "every access except the first, if that is by the network named in the analysis plan"}
  - {name: time_utc, dtype: string, unit: null, nullable: false, meaning: "when, ISO 8601"}
  - experiment
  - {name: predictions_sha256, dtype: string, unit: null, nullable: false, meaning: "digest of the arrays that were scored, or of the models"}
  - {name: plan_sha256, dtype: string, unit: null, nullable: false, meaning: digest of the frozen analysis plan at that time}
  - {name: frozen_utc, dtype: string, unit: null, nullable: false, meaning: "when that plan was frozen, ISO 8601"}
  - {name: code_digest, dtype: string, unit: null, nullable: false, meaning: code digest of score_segmentations}
