table: reader_agreement
made_by: summarize_agreement
meaning: one row per measure of agreement and stratum of nodules
columns:
  - {name: measure, dtype: string, unit: null, nullable: false, meaning: "a measure of the table agreement (means over pairs, then nodules), diversity (1 - IoU), alpha_<rating> (Krippendorff), icc_<size> (one-way), existence_..., share_marked_by_<k>"}
  - {name: stratum, dtype: string, unit: null, nullable: false, meaning: "all, or the column that defines the stratum"}
  - {name: level, dtype: string, unit: null, nullable: false, meaning: level of that column}
  - {name: value, dtype: number, unit: null, nullable: true, meaning: the measure; empty if undefined}
  - low
  - high
  - num_samples
  - num_patients
  - {name: note, dtype: string, unit: null, nullable: true, meaning: remarks}
