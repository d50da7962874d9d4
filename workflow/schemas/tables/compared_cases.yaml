table: compared_cases
made_by: compare
meaning: one row per case and structure
columns:
  - case
  - structure
  - {name: num_readers, dtype: integer, meaning: "readers who annotated it"}
  - conformity_index
  - {name: volume_any_mm3, dtype: number, unit: mm³, nullable: true, meaning: "volume that at least one reader drew"}
  - {name: volume_majority_mm3, dtype: number, unit: mm³, nullable: true, meaning: "volume of the consensus `majority`"}
  - {name: pair_consensus, dtype: string, nullable: true, meaning: "how that consensus has combined two readers: shape (shape-based averaging) or union; missing for other numbers of readers, or with --ties"}
  - {name: volume_staple_mm3, dtype: number, unit: mm³, nullable: true, meaning: "volume of STAPLE's consensus"}
  - {name: volume_shape_mm3, dtype: number, unit: mm³, nullable: true, meaning: "volume by shape-based averaging"}
  - {name: volume_all_mm3, dtype: number, unit: mm³, nullable: true, meaning: "volume that all readers drew"}
  - {name: is_2d, dtype: boolean, meaning: "whether volumes are areas"}
  - {name: pixel_mm, dtype: number, unit: mm, nullable: true, may_be_absent: true, meaning: "side of a pixel within the slices"}
  - {name: unit, dtype: string, meaning: "mm, or pixel for images without a spacing: then all lengths and volumes are in pixels"}
  - patient_id
  - {name: "covariate_*", dtype: string, nullable: true, meaning: "what else is known of the case, such as its site"}
  - {name: repairs, dtype: string, nullable: true, meaning: "what the check of its DICOM series repaired or noted"}
