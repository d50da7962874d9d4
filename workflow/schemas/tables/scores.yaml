table: scores
made_by: score_segmentations
meaning: "one row per sample, structure, click offset, subject and reference; readers are scored like the model, on the same grid and covered region. Definitions: docs/explanations/evaluation.md"
columns:
  - run
  - {name: part, dtype: string, unit: null, nullable: false, meaning: "part of the split that was scored: fold0, fold1, .., test or all"}
  - sample_id
  - patient_id
  - structure
  - {name: offset_mm, dtype: number, unit: mm, nullable: false, meaning: distance of the click from the centre of one reader's mask; 0 for readers and whole images}
  - {name: subject, dtype: string, unit: null, nullable: false, meaning: "owner of the scored mask: model, reader1, reader2, .."}
  - {name: reference, dtype: string, unit: null, nullable: false, meaning: "mask to compare with: consensus, reader1, .., others1, .. (majority of all readers except that one; the mean over the plan's rules for ties), latent (the simulated true surface); a reader is part of the consensus, so this comparison is never shown next to a model's"}
  - measures
  - {name: is_hit, dtype: boolean, unit: null, nullable: false, meaning: IoU of at least 0.1; also true if both masks are empty}
  - {name: baseline_dice, dtype: number, unit: null, nullable: true, meaning: "for whole images, in the rows of model and consensus: the Dice of the average training mask, which ignores the image"}
  - {name: readers_distance_mm, dtype: number, unit: mm, nullable: true, meaning: "median surface distance (ASSD, native grid) of the readers' pairs over the run's training patients; missing if there are none"}
  - {name: volume_mm3, dtype: number, unit: mm3, nullable: false, meaning: volume of the subject within the covered region}
  - {name: is_empty, dtype: boolean, unit: null, nullable: false, meaning: the subject's or the reference's mask is empty within the covered region}
  - {name: is_penalized, dtype: boolean, unit: null, nullable: false, meaning: "only one of the two masks is empty: Dice 0, distances are the penalty"}
  - {name: is_truncated, dtype: boolean, unit: null, nullable: false, meaning: a reader's mask extends beyond the cube}
  - {name: diameter_mm, dtype: number, unit: mm, nullable: true, meaning: the nodule's mean diameter over its readers; missing for whole images}
