table: series_slices
made_by: check_images
meaning: >-
  one row per DICOM slice (kind dicom; in ascending z, after repairs) or volume file (kind volume) of
  every series that wasn't excluded: everything needed to open only the required pixels. Voxel
  (k, i, j) of a row is at position_lps_mm + k slice_spacing_mm slice_direction
  + i row_spacing_mm orientation[3:6] + j column_spacing_mm orientation[0:3]; k = 0 for a slice
columns:
  - images_uid
  - series_uid
  - {name: kind, dtype: string, unit: null, nullable: false, meaning: "dicom (one slice) or volume"}
  - {name: path, dtype: string, unit: null, nullable: false, meaning: "as in the table files"}
  - {name: frame_index, dtype: integer, unit: null, nullable: true, meaning: "frame of a multi-frame file, or slice of a mosaic, from 0; missing for files with a single slice"}
  - {name: sop_instance_uid, dtype: string, unit: null, nullable: true, meaning: "SOPInstanceUID; missing for volumes"}
  - {name: modality, dtype: string, unit: null, nullable: true, meaning: "Modality, such as CT; missing for volumes"}
  - {name: slice_index, dtype: integer, unit: slice, nullable: false, meaning: "index among the available slices, from 0 at the lowest z; slice0 for a volume"}
  - {name: row0, dtype: integer, unit: pixel, nullable: false, meaning: row of the first voxel in the full series; 0 for full slices}
  - {name: column0, dtype: integer, unit: pixel, nullable: false, meaning: column of the first voxel in the full series; 0 for full slices}
  - {name: position_lps_mm, dtype: numbers, unit: mm, nullable: false, meaning: "LPS x y z of the centre of the first voxel of this slice or volume"}
  - {name: orientation, dtype: numbers, unit: null, nullable: false, meaning: "ImageOrientationPatient: direction of increasing column index, then of row index"}
  - {name: slice_direction, dtype: numbers, unit: null, nullable: false, meaning: "LPS unit vector of increasing slice index, along the slices' normal; towards +z, except in volumes stored from the top down"}
  - {name: row_spacing_mm, dtype: number, unit: mm, nullable: false, meaning: "between the centres of neighbouring rows"}
  - {name: column_spacing_mm, dtype: number, unit: mm, nullable: false, meaning: "between the centres of neighbouring columns"}
  - {name: slice_spacing_mm, dtype: number, unit: mm, nullable: false, meaning: median distance between neighbouring slices along slice_direction}
  - {name: slice_lower_mm, dtype: number, unit: mm, nullable: false, meaning: "how far the slice extends below its position, along slice_direction: half the distance to the neighbour; at the ends and next to a gap, as far as on its other side"}
  - {name: slice_upper_mm, dtype: number, unit: mm, nullable: false, meaning: "how far the slice extends above its position; for a volume, both refer to its outermost slices"}
  - {name: shift_px, dtype: numbers, unit: pixel, nullable: true, meaning: "rows and columns by which this slice of a tilted series is shifted against the first one; missing for upright series"}
  - {name: num_rows, dtype: integer, unit: pixel, nullable: false, meaning: "rows of this slice or volume"}
  - {name: num_columns, dtype: integer, unit: pixel, nullable: false, meaning: "columns of this slice or volume"}
  - {name: num_slices, dtype: integer, unit: slice, nullable: false, meaning: "slices of this volume; 1 for a slice"}
  - {name: slope, dtype: number, unit: HU, nullable: false, meaning: "RescaleSlope; 1 for volumes and if it is missing"}
  - {name: intercept, dtype: number, unit: HU, nullable: false, meaning: "RescaleIntercept; 0 for volumes and if it is missing"}
  - {name: padding_value, dtype: integer, unit: null, nullable: true, meaning: "PixelPaddingValue as a stored value, with the pixels' signedness"}
  - {name: padding_limit, dtype: integer, unit: null, nullable: true, meaning: "PixelPaddingRangeLimit as a stored value, with the pixels' signedness"}
  - {name: is_cut_out, dtype: boolean, unit: null, nullable: false, meaning: whether the volume was cut out of its series}
  - data_kind
  - {name: latent, dtype: string, unit: null, nullable: true, meaning: "path of the simulated true surfaces; missing for real data"}
