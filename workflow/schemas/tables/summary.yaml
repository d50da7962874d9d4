table: summary
made_by: compare_experiments
meaning: one row per experiment, measure, reference and subset; means over nodules with 95 % bootstrap intervals over patients, click offset 0
columns:
  - experiment
  - {name: measure, dtype: string, unit: null, nullable: false, meaning: "a measure of the table scores, such as dice, or hit_rate, of the model; share_empty (fraction of nodules with an empty mask); for a structure that some samples lack, case_sensitivity (fraction of those with it that have a Dice above 0.1) and case_specificity (fraction of those without it in which the model doesn't mark it; these samples count for no other measure against a mask); baseline_dice (of the average training mask) and baseline_gain (the model's Dice minus that); reader_dice, reader_iou and so on (the same for readers) and dice_difference, iou_difference and so on (model minus reader, paired by nodule); brier_band, bias_band, ged_squared, ged_squared_distinct, readers_diversity; for instances and boxes, only the measures by object, such as panoptic_quality or ap50"}
  - {name: reference, dtype: string, unit: null, nullable: false, meaning: "consensus; latent; others (each reader is left out in turn: model and that reader against the majority of the others, mean over readers, then nodules); readers (model against each reader, readers against each other in pairs; calibration and energy distance to all of them)"}
  - {name: subset, dtype: string, unit: null, nullable: false, meaning: "whole: all samples, mean over their structures, without truncated ones; truncated: nodules that extend beyond the cube; if there are several structures, also the name of each"}
  - num_samples
  - num_patients
  - {name: num_runs, dtype: integer, unit: null, nullable: false, meaning: number of runs (folds x seeds); a nodule's values are averaged over seeds first}
  - {name: num_penalized, dtype: integer, unit: null, nullable: true, meaning: "nodules whose distance is the penalty in some run, because one mask is empty; missing for measures without a penalty"}
  - {name: value, dtype: number, unit: "the measure's", nullable: true, meaning: mean over nodules}
  - {name: median, dtype: number, unit: "the measure's", nullable: true, meaning: "median over nodules, which is robust to penalties"}
  - {name: standard_deviation, dtype: number, unit: "the measure's", nullable: true, meaning: standard deviation over nodules}
  - {name: low, unit: "the measure's", meaning: lower end of the mean's 95 % interval}
  - {name: high, unit: "the measure's"}
  - num_failed_patients
  - failure_bound
  - {name: num_patients_won, meaning: "for baseline_gain: patients in whom the one with the better mean is better"}
  - cancelling_failure_rate
  - {name: is_quotable, dtype: boolean, unit: null, nullable: false, meaning: "may be used as a main result: never for simulated images, surface distances of cut-out volumes, or truncated nodules"}
  - data_kind
