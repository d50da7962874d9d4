table: radiomics
made_by: measure_radiomics
meaning: one row per nodule, reader's mask and radiomic feature
columns:
  - sample_id
  - {name: reader, dtype: integer, unit: null, nullable: false, meaning: "reader of the mask, from 1"}
  - {name: feature, dtype: string, unit: null, nullable: false, meaning: "name of the feature: MIRP's, or shape_* of SimpleITK"}
  - {name: value, dtype: number, unit: null, nullable: true, meaning: "value of the feature"}
