table: restoration_scores
made_by: score_other_tasks
meaning: "one row per run, held-out image and version of it: how close that is to the target"
columns:
  - run
  - sample_id
  - patient_id
  - {name: version, dtype: string, unit: null, nullable: false, meaning: "restored by the network; unchanged; after the best filter; or restored target: the clean target after the network"}
  - {name: filter, dtype: string, unit: null, nullable: true, meaning: "the simple filter that suits this image best"}
  - {name: unit, dtype: string, unit: null, nullable: false, meaning: "the unit of the errors, such as HU"}
  - {name: error, dtype: number, unit: null, nullable: false, meaning: "mean absolute difference from the target"}
  - {name: psnr_db, dtype: number, unit: dB, nullable: false, meaning: "peak signal-to-noise ratio; the peak is the target's range"}
  - {name: ssim, dtype: number, unit: null, nullable: false, meaning: "structural similarity, in windows of 7 x 7 pixels"}
  - {name: lesion_error, dtype: number, unit: null, nullable: true, meaning: "mean absolute difference inside the masks"}
  - {name: lesion_bias, dtype: number, unit: null, nullable: true, meaning: "mean difference inside the masks; below 0 if they got too dark"}
  - {name: gain_db, dtype: number, unit: dB, nullable: true, meaning: "the PSNR of the restored image minus that of this version"}
