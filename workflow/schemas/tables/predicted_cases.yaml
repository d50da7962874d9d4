table: predicted_cases
made_by: predict
meaning: "one row per new image, the most uncertain first and the excluded last"
columns:
  - {name: image, dtype: string, unit: null, nullable: false, meaning: "name of the image"}
  - {name: expected_quality, dtype: number, unit: null, nullable: true, meaning: "for ranking only, from 0 to 1: the runs' lowest agreement on any of its results. For one run, the mean soft Dice confidence of its structures, or 1 minus that for an empty one that may be absent; missing unless it segments whole images"}
  - {name: warnings, dtype: string, unit: null, nullable: true, meaning: "why its result needs a look, including what the check of its DICOM series repaired or noted; images with warnings come first"}
  - {name: is_training_image, dtype: boolean, nullable: true, may_be_absent: true, meaning: "whether the model is known to have learned from it; such images come last. An exported file doesn't list its training images"}
  - {name: reason, dtype: string, unit: null, nullable: true, meaning: "why it has no prediction"}
  - {name: detail, dtype: string, unit: null, nullable: true, meaning: "more on that reason"}
  - {name: source, dtype: string, nullable: true, meaning: "its files, or the UIDs of its series, in the order of the channels"}
  - {name: channels, dtype: string, unit: null, nullable: true, meaning: "which file became which of the model's channels; missing for grey and colour images"}
