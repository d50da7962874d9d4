table: distributions
made_by: score_segmentations
meaning: one row per sample and structure of a run, with values that don't depend on a reference mask
columns:
  - run
  - {name: part, dtype: string, unit: null, nullable: false, meaning: "part of the split that was scored: fold0, fold1, .., test or all"}
  - sample_id
  - patient_id
  - structure
  - {name: is_truncated, dtype: boolean, unit: null, nullable: false, meaning: a reader's mask extends beyond the cube}
  - {name: band_mm, dtype: number, unit: mm, nullable: false, meaning: "width of the band, which contains covered voxels inside any reader's mask or within this distance"}
  - {name: num_band_voxels, dtype: integer, unit: null, nullable: false, meaning: covered voxels in the band}
  - {name: brier_band, dtype: number, unit: null, nullable: true, meaning: mean over the band of (probability minus fraction of readers) squared; missing for an empty band}
  - {name: bias_band, dtype: number, unit: null, nullable: true, meaning: mean over the band of probability minus fraction of readers}
  - {name: sample_source, dtype: string, unit: null, nullable: false, meaning: "samples: drawn by the model; threshold: its single thresholded mask"}
  - {name: num_samples, dtype: integer, unit: null, nullable: false, meaning: number of model masks for the generalised energy distance}
  - {name: num_readers, dtype: integer, unit: null, nullable: false, meaning: number of readers for it}
  - {name: ged_squared, dtype: number, unit: null, nullable: false, meaning: "generalised energy distance, squared, with 1 - IoU; over all ordered pairs, including a mask with itself (V-statistic, as in Kohl 2018); IoU is 1 if both are empty"}
  - {name: ged_squared_distinct, dtype: number, unit: null, nullable: true, meaning: "the same over distinct pairs (U-statistic, unbiased, can be negative); missing with one sample or one reader"}
  - {name: samples_diversity, dtype: number, unit: null, nullable: true, meaning: mean 1 - IoU over distinct pairs of samples; missing with one}
  - {name: readers_diversity, dtype: number, unit: null, nullable: true, meaning: mean 1 - IoU over distinct pairs of readers; missing with one}
