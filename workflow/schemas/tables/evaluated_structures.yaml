table: evaluated_structures
made_by: evaluate
meaning: "one row per image of an external test and labelled structure, against the readers' majority; without a spacing, lengths are in pixels"
columns:
  - {name: image, dtype: string, unit: null, nullable: false, meaning: "name of the image"}
  - patient_id
  - {name: site, dtype: string, unit: null, nullable: true, meaning: "its site, if the folder names one"}
  - {name: structure, dtype: string, unit: null, nullable: false, meaning: "the model's name of the structure"}
  - dice
  - hd95_mm
  - assd_mm
