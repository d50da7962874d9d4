table: classified_images
made_by: predict
meaning: "one row per image and class: its predicted probability"
columns:
  - {name: image, dtype: string, unit: null, nullable: false, meaning: "name of the image"}
  - {name: class, dtype: string, unit: null, nullable: false, meaning: "name of the class or label"}
  - {name: probability, dtype: number, unit: null, nullable: false, meaning: "mean over the runs"}
  - {name: is_called, dtype: boolean, unit: null, nullable: false, meaning: "whether the class is predicted"}
  - {name: threshold, dtype: number, unit: null, nullable: true, meaning: "that of --threshold, or else the runs' mean threshold; missing if the most probable class is predicted"}
  - {name: lowest_probability, dtype: number, unit: null, nullable: false, meaning: "lowest of any run"}
  - {name: highest_probability, dtype: number, unit: null, nullable: false, meaning: "highest of any run"}
  - {name: share_seen, dtype: number, unit: null, nullable: false, meaning: "share of the image that the classifier saw: 1, since its windows cover all of it"}
  - {name: num_windows, dtype: integer, unit: null, nullable: true, may_be_absent: true, meaning: "number of overlapping windows that were pooled; 1 if the image fits into the classifier's crop"}
  - {name: finding, dtype: integer, nullable: true, meaning: "for a classifier of nodules, the number in boxes.csv"}
  - image_warnings
