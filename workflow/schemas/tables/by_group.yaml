table: by_group
made_by: judge_fifth_reader
meaning: one row per experiment, part and group of samples; exploratory, without a verdict
columns:
  - experiment
  - {name: part, dtype: string, unit: null, nullable: false, meaning: "cross_validation: each nodule is scored by the runs that held out its fold; test: the locked test set, scored by the ensemble; all: every patient, for another study's model"}
  - data_kind
  - {name: group, dtype: string, unit: null, nullable: false, meaning: "what the samples are grouped by: a column covariate_* of the table samples without this beginning (readers' ratings are medians), class, site, or is_truncated"}
  - {name: level, dtype: string, unit: null, nullable: false, meaning: "range or value, for example 8 to 15; numbers without limits in the analysis plan are divided into thirds"}
  - {name: level_order, dtype: integer, unit: null, nullable: false, meaning: "from 0, lowest first"}
  - num_samples
  - num_patients
  - {name: model_dice, dtype: number, unit: null, nullable: true, meaning: Dice of the model with the majority of the other readers}
  - {name: reader_dice, dtype: number, unit: null, nullable: true, meaning: Dice of the left-out reader with the same majority}
  - {name: difference, dtype: number, unit: null, nullable: true, meaning: model minus reader}
  - low
  - high
  - {name: consensus_dice, dtype: number, unit: null, nullable: true, meaning: Dice of the model with the consensus}
  - {name: consensus_low, dtype: number, unit: null, nullable: true, meaning: lower end of its 95 % interval}
  - {name: consensus_high, dtype: number, unit: null, nullable: true, meaning: upper end of that interval}
  - {name: hit_rate, dtype: number, unit: null, nullable: true, meaning: fraction of samples with an IoU of at least 0.1 with the consensus}
