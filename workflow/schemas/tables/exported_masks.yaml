table: exported_masks
made_by: export_masks
meaning: one row per mask that was exported as NIfTI or DICOM, on the grid of its source series
columns:
  - sample_id
  - patient_id
  - series_uid
  - {name: subject, dtype: string, unit: null, nullable: false, meaning: "owner of the mask: the readers' consensus, or a run; with the data's label"}
  - {name: file, dtype: string, unit: null, nullable: true, meaning: "file with the mask, relative to the folder; in a DICOM export, missing if the mask is empty"}
  - {name: num_voxels, dtype: integer, unit: voxel, nullable: false, meaning: on the series' grid}
  - {name: volume_mm3, dtype: number, unit: mm3, nullable: false, meaning: on the series' grid}
  - {name: volume_cube_mm3, dtype: number, unit: mm3, nullable: false, meaning: "on the cube's grid, within the covered region"}
  - {name: long_axis_mm, dtype: number, unit: mm, nullable: false, meaning: largest distance between two voxel centres within a slice of the series}
  - data_kind
