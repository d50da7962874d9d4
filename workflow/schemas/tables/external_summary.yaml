table: external_summary
made_by: evaluate
meaning: "one row per model, site, class or structure, and measure of an external test"
columns:
  - experiment
  - {name: site, dtype: string, unit: null, nullable: true, meaning: "missing for all sites together"}
  - {name: of, dtype: string, unit: null, nullable: false, meaning: "a class or a structure, or all"}
  - {name: measure, dtype: string, unit: null, nullable: false, meaning: "one of the tables summary and classifier_summary, or prevalence, panoptic_quality, f1, ap10, ap50, ap, froc_score, lesion_sensitivity, object_sensitivity, false_positives_per_image, count_error or absolute_count_error"}
  - {name: reference, dtype: string, nullable: true, meaning: "for measures of masks: consensus, others or readers, as in the table summary"}
  - {name: value, dtype: number, unit: null, nullable: true, meaning: "its value in the external test"}
  - low
  - high
  - {name: num_samples, dtype: integer, unit: null, nullable: false, meaning: "images that it rests on, such as the positive ones for a sensitivity"}
  - num_patients
  - {name: internal, dtype: number, unit: null, nullable: true, meaning: "its value on the held-out patients of the model's own study, from the model's card"}
  - {name: internal_low, dtype: number, unit: null, nullable: true, meaning: "lower end of its 95 % interval"}
  - {name: internal_high, dtype: number, unit: null, nullable: true, meaning: "upper end of that interval"}
  - {name: internal_patients, dtype: integer, unit: null, nullable: true, meaning: "patients that it rests on"}
  - num_failed_patients
  - failure_bound
