table: evaluated_structures
made_by: evaluate
meaning: "one row per image of an external test and labelled structure, against the readers' consensus; without a spacing, lengths are in pixels"
columns:
  - {name: image, dtype: string, unit: null, nullable: false, meaning: "name of the image"}
  - patient_id
  - {name: site, dtype: string, unit: null, nullable: true, meaning: "its site, if the folder names one"}
  - {name: structure, dtype: string, unit: null, nullable: false, meaning: "the model's name of the structure"}
  - {name: point, dtype: integer, nullable: true, meaning: "for a model of cubes, which has a row per lesion: the number of its point in points.csv"}
  - measures
  - {name: is_absent, dtype: boolean, unit: null, nullable: false, meaning: "whether no reader marked it; the row then counts for the specificity, and for no mean"}
  - {name: is_marked, dtype: boolean, unit: null, nullable: false, meaning: "whether the model marked it anywhere"}
  - image_warnings
