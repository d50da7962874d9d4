table: files
made_by: simulate_images or find_images
meaning: "one row per image file: a DICOM slice, a volume, or masks of a series"
columns:
  - images_uid
  - series_uid
  - {name: path, dtype: string, unit: null, nullable: false, meaning: "path of the file, relative to source.root for local files, otherwise to the folder where the run was started"}
  - {name: kind, dtype: string, unit: null, nullable: false, meaning: "dicom (a slice, or several in one file), volume (.mhd, .nii.gz, .nrrd) or mask (DICOM SEG or RTSTRUCT)"}
  - {name: num_bytes, dtype: integer, unit: byte, nullable: false, meaning: "size of the file"}
  - {name: sop_instance_uid, dtype: string, unit: null, nullable: true, meaning: "SOPInstanceUID; missing for volumes"}
  - {name: row0, dtype: integer, unit: pixel, nullable: true, meaning: "volumes: row of their first voxel in the full series, from 0"}
  - {name: column0, dtype: integer, unit: pixel, nullable: true, meaning: "volumes: column of their first voxel in the full series, from 0"}
  - {name: slice0, dtype: integer, unit: slice, nullable: true, meaning: "volumes: slice of their first voxel in the full series, 0 is the lowest z"}
  - {name: num_rows, dtype: integer, unit: pixel, nullable: true, meaning: "volumes: number of rows"}
  - {name: num_columns, dtype: integer, unit: pixel, nullable: true, meaning: "volumes: number of columns"}
  - {name: num_slices, dtype: integer, unit: slice, nullable: true, meaning: "volumes: number of slices"}
  - {name: series_origin_x_mm, dtype: number, unit: mm, nullable: true, meaning: "volumes: LPS x of the centre of the whole series' first pixel"}
  - {name: series_origin_y_mm, dtype: number, unit: mm, nullable: true, meaning: "volumes: LPS y of the centre of the whole series' first pixel"}
  - {name: is_cut_out, dtype: boolean, unit: null, nullable: false, meaning: whether the volume was cut out of its series}
  - data_kind
  - {name: modality, dtype: string, unit: null, nullable: true, meaning: "Modality; missing for volumes and downloads, like the following columns"}
  - {name: patient_id, nullable: true}
  - {name: study_uid, dtype: string, unit: null, nullable: true, meaning: StudyInstanceUID}
  - {name: study_date, dtype: string, unit: null, nullable: true, meaning: "StudyDate, YYYYMMDD"}
  - {name: description, dtype: string, unit: null, nullable: true, meaning: SeriesDescription}
  - {name: structures, dtype: string, unit: null, nullable: true, meaning: "masks: names of the segmented structures, a JSON list"}
