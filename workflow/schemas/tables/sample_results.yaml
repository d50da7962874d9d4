table: sample_results
made_by: judge_fifth_reader
meaning: one row per experiment, part, sample and structure, failures first, then the samples with the worst agreement
columns:
  - experiment
  - {name: part, dtype: string, unit: null, nullable: false, meaning: "cross_validation: each nodule is scored by the runs that held out its fold; test: the locked test set, scored by the ensemble; all: every patient, for another study's model"}
  - data_kind
  - sample_id
  - patient_id
  - structure
  - {name: place, dtype: integer, unit: null, nullable: false, meaning: "position, from 1 within experiment and part: failures by IoU, then the others by the difference, worst first"}
  - {name: is_failure, dtype: boolean, unit: null, nullable: false, meaning: "IoU with the consensus below 0.1 or an empty mask, in any of the runs that scored it; never if there was nothing to find"}
  - {name: is_empty, dtype: boolean, unit: null, nullable: false, meaning: at least one run predicted an empty mask}
  - {name: is_truncated, dtype: boolean, unit: null, nullable: false, meaning: a reader's mask extends beyond the cube; left out of the test}
  - {name: is_in_test, dtype: boolean, unit: null, nullable: false, meaning: counted in fifth_reader.csv}
  - {name: num_runs, dtype: integer, unit: null, nullable: false, meaning: runs that scored it}
  - {name: consensus_dice, dtype: number, unit: null, nullable: true, meaning: "Dice of the model with the consensus, mean over runs"}
  - {name: consensus_iou, dtype: number, unit: null, nullable: true, meaning: "IoU of the model with the consensus, mean over runs"}
  - {name: model_dice, dtype: number, unit: null, nullable: true, meaning: Dice of the model with the majority of the other readers}
  - {name: reader_dice, dtype: number, unit: null, nullable: true, meaning: Dice of the left-out reader with the same majority}
  - {name: difference, dtype: number, unit: null, nullable: true, meaning: model minus reader}
  - {name: pair_dice, dtype: number, unit: null, nullable: true, meaning: "mean Dice of the readers' pairs: low if they disagree"}
  - {name: lowest_pair_dice, dtype: number, unit: null, nullable: true, meaning: lowest Dice between two readers}
  - {name: diameter_mm, dtype: number, unit: mm, nullable: true, meaning: the nodule's mean diameter over its readers; missing for whole images}
