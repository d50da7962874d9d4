table: pairs
made_by: compare_experiments
meaning: "one row per tested pair of experiments and measure; paired tests on the same nodules, clustered by patient"
columns:
  - {name: experiment_a, dtype: string, unit: null, nullable: false, meaning: one experiment}
  - {name: experiment_b, dtype: string, unit: null, nullable: false, meaning: the reference that all experiments are tested against}
  - {name: measure, dtype: string, unit: null, nullable: false, meaning: "the measure, as in summary.csv"}
  - {name: reference, dtype: string, unit: null, nullable: false, meaning: "reference, as in summary.csv"}
  - {name: num_samples, meaning: nodules with a value in both}
  - {name: num_patients, meaning: patients with a value in both}
  - {name: mean_a, dtype: number, unit: "the measure's", nullable: true, meaning: mean over these nodules}
  - {name: mean_b, dtype: number, unit: "the measure's", nullable: true, meaning: mean over these nodules}
  - {name: difference, dtype: number, unit: "the measure's", nullable: true, meaning: mean of a minus b}
  - {name: low, unit: "the measure's", meaning: lower end of the 95 % interval; it includes the folds and the seeds if the test does}
  - {name: high, unit: "the measure's"}
  - {name: test, dtype: string, unit: null, nullable: false, meaning: "patients_and_folds: the wider of the t intervals over patients and over folds; patients_and_seeds: t intervals over patients and over seeds, combined; patients_folds_and_seeds: the wider of that and the interval over folds; patient_sign_flip, which compares only these trained models: the sign of each patient's summed differences flipped at random, two-sided"}
  - {name: num_resamples, dtype: integer, unit: null, nullable: false, meaning: "number of flips: at least the analysis plan's resamples, or all possible ones if there are fewer; 0 for the t intervals"}
  - {name: p_value, dtype: number, unit: null, nullable: true, meaning: uncorrected p value; missing with fewer than 10 patients}
  - {name: p_adjusted, dtype: number, unit: null, nullable: true, meaning: corrected for all tests in this table (every tested pair and every measure)}
  - {name: correction, dtype: string, unit: null, nullable: false, meaning: "correction method: holm, or the analysis plan's, by its name in statsmodels"}
  - {name: num_tests, dtype: integer, unit: null, nullable: false, meaning: number of tests corrected together}
  - {name: is_different, dtype: boolean, unit: null, nullable: true, meaning: p_adjusted below the analysis plan's two-sided level; missing if no claim is made}
  - {name: no_claim_reason, dtype: string, unit: null, nullable: true, meaning: "why there is no claim: simulated images, cut-out volumes, too few patients, a method that was trained only once"}
  - {name: num_patients_won, meaning: "for the Dice: patients in whom the one with the better mean is better"}
  - cancelling_failure_rate
  - data_kind
