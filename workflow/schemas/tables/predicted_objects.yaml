table: predicted_objects
made_by: predict
meaning: "one row per predicted lesion, instance or box, including those that were dropped; a box has no diameter, volume, area or intensity"
columns:
  - {name: image, dtype: string, meaning: "name of the case, and of its mask"}
  - {name: structure, dtype: string, meaning: name of the structure}
  - {name: number, dtype: integer, meaning: "its number in the image, and its value in `instances`; the kept ones come first, from the largest down"}
  - {name: confidence, dtype: number, nullable: true, meaning: "the network's highest probability in a lesion, or an instance's or a box's mean probability times that at its centre; it ranks them, and isn't the chance that one is real"}
  - {name: is_dropped, dtype: boolean, meaning: "whether post-processing removed it, so that it is in no mask"}
  - {name: longest_diameter_mm, dtype: number, unit: mm, nullable: true, meaning: "largest distance between two voxel centres within a slice; missing without a spacing, as all in mm are"}
  - {name: volume_ml, dtype: number, unit: ml, nullable: true, meaning: "volume; missing for 2D images"}
  - {name: area_mm2, dtype: number, unit: mm2, nullable: true, meaning: "area; missing for volumes"}
  - {name: mean_intensity, dtype: numbers, nullable: true, meaning: "mean of the image in its mask, for each channel"}
  - {name: intensity_unit, dtype: string, nullable: true, meaning: "the unit of that mean, or of each channel's; `relative` values are only comparable within an image"}
  - {name: center_lps_mm, dtype: numbers, unit: mm, nullable: true, meaning: "its centroid, LPS x y z"}
  - {name: box_lps_mm, dtype: numbers, unit: mm, nullable: true, meaning: "x0 y0 z0 x1 y1 z1 around its mask"}
  - {name: num_voxels, dtype: integer, nullable: true, meaning: number of voxels or pixels}
  - {name: longest_diameter_px, dtype: number, unit: px, nullable: true, meaning: "the longest diameter in an image without a spacing"}
  - {name: center_vox, dtype: numbers, unit: voxel, meaning: "its centroid as column, row and slice of the image's file, counted from 0"}
  - {name: box_vox, dtype: numbers, unit: voxel, meaning: "its first column, row and slice, then those just beyond its last"}
  - {name: is_truncated, dtype: boolean, nullable: true, may_be_absent: true, meaning: "whether it touches the image's border or a gap, so that its size may be incomplete; or the edge of the crop around a point, so that it gets no size"}
  - image_warnings
