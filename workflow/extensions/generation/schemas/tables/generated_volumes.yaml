table: generated_volumes
made_by: generate_nodules
meaning: "one row per generated nodule, which no patient had, to train a detector"
columns:
  - {name: file, dtype: string, unit: null, nullable: true, meaning: "its image; the mask has the same name in the folder masks; missing if it is smaller than 3 mm"}
  - {name: experiment, meaning: name of the experiment whose network generated it}
  - data_kind
  - {name: sample_id, meaning: the training nodule that was replaced}
  - {name: patient_id, meaning: "that nodule's patient"}
  - {name: diameter_mm, dtype: number, unit: mm, nullable: false, meaning: diameter of a ball with the volume of its mask}
  - {name: texture, dtype: number, unit: null, nullable: false, meaning: "as described: 1 ground glass to 5 solid"}
  - {name: margin, dtype: number, unit: null, nullable: false, meaning: "as described: 1 poorly defined to 5 sharp"}
  - {name: spiculation, dtype: number, unit: null, nullable: false, meaning: "as described: 1 none to 5 marked"}
  - {name: lobulation, dtype: number, unit: null, nullable: false, meaning: "as described: 1 none to 5 marked"}
  - {name: calcification, dtype: number, unit: null, nullable: false, meaning: "as described: 1 popcorn to 6 absent"}
