table: radiomics_stability
made_by: score_radiomics
meaning: "one row per radiomic feature: agreement between the readers' masks, over all folds"
columns:
  - {name: feature, dtype: string, unit: null, nullable: false, meaning: "name of the feature: MIRP's, or shape_* of SimpleITK"}
  - {name: icc, dtype: number, unit: null, nullable: true, meaning: "ICC(1,1) between readers"}
  - low
  - high
  - {name: num_folds, dtype: integer, unit: null, nullable: false, meaning: "number of held-out folds whose linear model uses it: its ICC in the other folds is at least 0.75"}
