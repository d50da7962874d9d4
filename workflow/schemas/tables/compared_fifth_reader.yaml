table: compared_fifth_reader
made_by: compare or evaluate
meaning: one row per structure, model and endpoint that applies
columns:
  - structure
  - {name: name, dtype: string, meaning: "name of the model"}
  - {name: verdict, dtype: string, meaning: "on all endpoints together: not_inferior, inferior, inconclusive or none"}
  - {name: question, dtype: string, meaning: "overlap, size, lesions or boundary; for instances and boxes, detection or count"}
  - {name: endpoint, dtype: string, meaning: "others: Dice with the other readers' majority; readers: Dice with single readers; volume: error of the size against that majority, over the mean of both sizes; missed, invented: lesions, as a share of those that a reader marked; hd95, hausdorff: the 95th percentile and the maximum of the distances to single readers, in mm or pixels; f1: F1 of the instances or boxes with single readers; count: difference from a single reader's count, over the mean of both"}
  - {name: answer, dtype: string, meaning: "on this endpoint alone, in the verdict's terms"}
  - {name: model, dtype: number, nullable: true, meaning: "the model's mean; for distances, the geometric mean"}
  - {name: reader, dtype: number, nullable: true, meaning: "the readers' mean on the same cases"}
  - {name: difference, dtype: number, nullable: true, meaning: "the model's advantage: by how much its Dice is higher, or its error lower; for distances, by what share of a reader's they are shorter"}
  - {name: low, meaning: "lower end of its two-sided 95 % interval over patients, which is the one-sided 97.5 % bound"}
  - high
  - {name: margin, dtype: number, meaning: "how much worse the model may be"}
  - {name: p_non_inferior, dtype: number, nullable: true, meaning: "one-sided p value; below 0.025 if low is above minus the margin (to within two resamples)"}
  - {name: num_lesions, dtype: number, nullable: true, meaning: "for shares of lesions: how many a reader marked, on average"}
  - {name: num_cases, meaning: "cases that were tested: they have two readers, the model's mask, and a voxel in some mask"}
  - {name: num_patients, meaning: "their patients"}
  - {name: num_readers, dtype: integer, meaning: "their readers"}
  - {name: num_annotated_cases, dtype: integer, meaning: "cases that any reader annotated"}
  - {name: num_missing_cases, dtype: integer, meaning: "those without a usable mask of the model; one prevents a pass"}
  - {name: num_scored_cases, dtype: integer, meaning: "cases with the model's mask and a voxel in some mask, also those of a single reader"}
  - {name: num_failed_cases, dtype: integer, meaning: "those in which the model's IoU with most readers is below 0.1"}
  - {name: num_scored_patients, dtype: integer, meaning: "patients with a scored case"}
  - {name: num_failed_patients, nullable: false, meaning: "patients with a failed case"}
  - {name: failure_bound, nullable: false}
  - {name: readers_failure_share, dtype: number, meaning: "share of the cases in which a reader fails likewise"}
  - {name: no_verdict_reason, dtype: string, nullable: true, meaning: "why there is no verdict"}
  - {name: no_pass_reason, dtype: string, nullable: true, meaning: "why it is inconclusive although all endpoints pass"}
  - {name: notes, dtype: string, nullable: true, meaning: "what else a reviewer should know, such as a reader who decides the result; separated by vertical bars"}
