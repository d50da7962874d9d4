table: external_scores
made_by: score_series
meaning: one row per lesion in the user's masks, region, subject and reference; measures as in scores.csv (docs/explanations/evaluation.md), on the region's grid, within the masks' extent
columns:
  - run
  - {name: series_uid, meaning: "SeriesInstanceUID, or the volume's file name"}
  - {name: region, dtype: string, unit: null, nullable: false, meaning: "point1, .., box1, .., or scan"}
  - {name: lesion, dtype: integer, unit: null, nullable: false, meaning: "number of the lesion (a connected component of all masks together), from 1, largest first; at a point, the one nearest to the click"}
  - {name: center_lps_mm, dtype: numbers, unit: mm, nullable: false, meaning: LPS x y z of the lesion's centroid}
  - {name: diameter_mm, dtype: number, unit: mm, nullable: false, meaning: "diameter of a sphere with the lesion's volume, mean over its readers"}
  - {name: num_readers, dtype: integer, unit: null, nullable: false, meaning: number of masks that contain the lesion}
  - {name: num_parts, dtype: integer, unit: null, nullable: false, meaning: predicted components assigned to the lesion}
  - {name: num_other_parts, dtype: integer, unit: null, nullable: false, meaning: "predicted components in the region that touch no lesion; 0 at a point, where the whole prediction counts"}
  - {name: subject, dtype: string, unit: null, nullable: false, meaning: "owner of the scored mask: model, reader1, reader2, .. (in the order of the masks)"}
  - {name: reference, dtype: string, unit: null, nullable: false, meaning: "mask to compare with: consensus, reader1, .., others1, .. as in scores.csv; with a single reader, the consensus is that reader's mask"}
  - measures
  - {name: is_hit, dtype: boolean, unit: null, nullable: false, meaning: IoU of at least 0.1}
  - {name: volume_mm3, dtype: number, unit: mm3, nullable: false, meaning: volume of the subject}
  - {name: is_empty, dtype: boolean, unit: null, nullable: false, meaning: "the subject's or the reference's mask is empty"}
  - {name: is_penalized, dtype: boolean, unit: null, nullable: false, meaning: only one of the two masks is empty}
  - {name: penalty_mm, dtype: number, unit: mm, nullable: false, meaning: "the region's diagonal"}
  - {name: is_truncated, dtype: boolean, unit: null, nullable: false, meaning: the lesion extends beyond the region}
