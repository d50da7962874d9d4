table: contours
made_by: read_annotations
meaning: one row per contour in one slice; its points lie on the first voxel outside the nodule
columns:
  - {name: annotation_id, dtype: string, unit: null, nullable: false, meaning: the annotation}
  - series_uid
  - {name: contour_index, dtype: integer, unit: null, nullable: false, meaning: "index within the annotation, by ascending z, then in the source's order"}
  - {name: z_mm, dtype: number, unit: mm, nullable: false, meaning: z of the slice (LPS)}
  - {name: is_inclusion, dtype: boolean, unit: null, nullable: false, meaning: "true: the enclosed area belongs to the nodule; false: it is subtracted"}
  - {name: rows, dtype: integers, unit: pixel, nullable: false, meaning: row index of each point in the full series}
  - {name: columns, dtype: integers, unit: pixel, nullable: false, meaning: column index of each point in the full series}
