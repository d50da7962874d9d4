table: rating_scores
made_by: score_other_tasks
meaning: "one row per nodule of a run's held-out fold, source of the mask and rating: the radiologists' ratings and the network's"
columns:
  - run
  - sample_id
  - patient_id
  - {name: mask_source, dtype: string, unit: null, nullable: false, meaning: "mask given to the network with the image: the readers' majority, or that of a model that never saw the patient"}
  - {name: rating, dtype: string, unit: null, nullable: false, meaning: "one of the nine ratings; malignancy is the radiologists' suspicion, not a diagnosis"}
  - {name: reader_values, dtype: integers, unit: null, nullable: false, meaning: rating by each reader}
  - {name: predicted, dtype: number, unit: null, nullable: false, meaning: mean rating predicted by the network}
  - {name: spread, dtype: number, unit: null, nullable: false, meaning: predicted standard deviation between readers}
  - {name: from_characteristics, dtype: number, unit: null, nullable: true, meaning: "only for malignancy: derived from the other predicted ratings and the size of the mask, by a linear model fitted to the radiologists in the training folds"}
  - {name: share_suspecting, dtype: number, unit: null, nullable: true, meaning: "only for malignancy: fraction of readers that it expects to rate above 3"}
  - {name: reader_diameters_mm, dtype: numbers, unit: mm, nullable: true, meaning: "only for malignancy: largest diameter in a slice that each of these readers drew, on the samples' grid"}
  - {name: reader_volumes_mm3, dtype: numbers, unit: mm3, nullable: true, meaning: "only for malignancy: volume that each of these readers drew, on the series' own grid"}
  - {name: num_readers, dtype: integer, unit: null, nullable: false, meaning: "number of readers who segmented the nodule"}
  - {name: diameter_mm, dtype: number, unit: mm, nullable: false, meaning: "mean diameter over the readers' masks"}
  - {name: volume_mm3, dtype: number, unit: mm3, nullable: false, meaning: "mean volume over the readers' masks"}
