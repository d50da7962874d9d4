table: rating_calibration
made_by: score_other_tasks
meaning: "one row per source of the mask and bin: expected against observed fraction of radiologists who suspect malignancy (not a diagnosis)"
columns:
  - experiment
  - data_kind
  - {name: mask_source, dtype: string, unit: null, nullable: false, meaning: "mask given to the network with the image: the readers' majority, or that of a model that never saw the patient"}
  - {name: bin, dtype: integer, unit: null, nullable: false, meaning: "from 0, by expected fraction; empty bins are left out"}
  - {name: bin_low, dtype: number, unit: null, nullable: false, meaning: lower limit of the bin}
  - {name: bin_high, dtype: number, unit: null, nullable: false, meaning: "upper limit of the bin, exclusive except for 1"}
  - {name: num_scores, dtype: integer, unit: null, nullable: false, meaning: "number of nodules in the bin, over all runs"}
  - {name: share_suspecting, dtype: number, unit: null, nullable: false, meaning: mean fraction of readers that the network expects to rate above 3}
  - {name: share_readers, dtype: number, unit: null, nullable: false, meaning: mean fraction of readers who rated above 3}
