table: table_one
made_by: describe_splits
meaning: "Table 1: one row per part of the split, characteristic and level (for numbers, one row for the known ones)"
columns:
  - {name: part, dtype: string, unit: null, nullable: false, meaning: "all, folds (everything except the test set), fold0 and so on, test"}
  - {name: characteristic, dtype: string, unit: null, nullable: false, meaning: "size, diameter_mm, sex, age_years, manufacturer, kernel, contrast, slice_spacing_mm, pixel_spacing_mm"}
  - {name: level, dtype: string, unit: null, nullable: false, meaning: "value of the characteristic; all; known, for numbers; `not known` if missing from the headers"}
  - {name: unit, dtype: string, unit: null, nullable: true, meaning: "unit counted in share: patient, series or nodule"}
  - {name: num_patients, meaning: patients with this level}
  - {name: num_series, dtype: integer, unit: null, nullable: false, meaning: series with this level}
  - {name: num_samples, meaning: nodules with this level}
  - {name: share, dtype: number, unit: null, nullable: true, meaning: "fraction of the part's patients, series or nodules"}
  - {name: minimum, dtype: number, unit: "the characteristic's", nullable: true, meaning: minimum of the known values}
  - {name: lower_quartile, dtype: number, unit: "the characteristic's", nullable: true, meaning: lower quartile of the known values}
  - {name: median, dtype: number, unit: "the characteristic's", nullable: true, meaning: median of the known values}
  - {name: upper_quartile, dtype: number, unit: "the characteristic's", nullable: true, meaning: upper quartile of the known values}
  - {name: maximum, dtype: number, unit: "the characteristic's", nullable: true, meaning: maximum of the known values}
  - {name: data_kind, meaning: "kind of images; the patients are those whose masks were used"}
