table: restoration_pictures
made_by: score_other_tasks
meaning: "one row per held-out image that the report shows"
columns:
  - run
  - sample_id
  - patient_id
  - {name: place, dtype: string, unit: null, nullable: false, meaning: "worst, median or best, by the gain over the filter"}
  - {name: filter, dtype: string, unit: null, nullable: true, meaning: "the simple filter that suits this image best"}
  - {name: unit, dtype: string, unit: null, nullable: false, meaning: "the unit of the errors, such as HU"}
  - {name: gain_db, dtype: number, unit: dB, nullable: true, meaning: "the PSNR of the restored image minus that of this version"}
  - {name: difference_limit, dtype: number, unit: null, nullable: false, meaning: "the difference at the ends of the colour scale"}
  - {name: panels, dtype: string, unit: null, nullable: false, meaning: "PNG files of one slice in Base64, separated by spaces: unchanged, filtered, restored, the target, the three differences, and their colour scale"}
