table: calibration
made_by: score_segmentations or compare_experiments
meaning: one row per bin of probability, over the voxels in a band around the nodules, without truncated ones
columns:
  - experiment
  - {name: fold, nullable: true, meaning: the run's held-out fold; missing if runs are pooled}
  - {name: seed, nullable: true, meaning: seed of the run; missing if runs are pooled}
  - {name: part, dtype: string, unit: null, nullable: false, meaning: "part of the split that was scored: fold0, .., test; pooled: cross_validation"}
  - data_kind
  - {name: bin, dtype: integer, unit: null, nullable: false, meaning: "from 0, by probability"}
  - {name: bin_low, dtype: number, unit: null, nullable: false, meaning: lower limit of the bin}
  - {name: bin_high, dtype: number, unit: null, nullable: false, meaning: "upper limit of the bin, exclusive except for 1"}
  - {name: num_voxels, dtype: integer, unit: null, nullable: false, meaning: voxels in the bin}
  - {name: mean_probability, dtype: number, unit: null, nullable: true, meaning: mean probability of the model; missing for an empty bin}
  - {name: mean_share, dtype: number, unit: null, nullable: true, meaning: mean fraction of readers who segmented the voxel}
