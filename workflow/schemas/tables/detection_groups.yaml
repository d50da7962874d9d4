table: detection_groups
made_by: score_other_tasks
meaning: "one row per detector and group of nodules, at one false positive per scan; each nodule is in a group by diameter, and in one by texture if that is known"
columns:
  - experiment
  - data_kind
  - {name: subject, dtype: string, unit: null, nullable: false, meaning: "network, or blobs (difference of Gaussians)"}
  - {name: group, dtype: string, unit: null, nullable: false, meaning: "below 6 mm, 6 to 8 mm, 8 to 15 mm, from 15 mm, ground glass, part-solid or solid"}
  - num_nodules
  - {name: sensitivity, dtype: number, unit: null, nullable: false, meaning: fraction of them found}
