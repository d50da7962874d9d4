table: measurements
made_by: compare, evaluate or predict
meaning: "one row per image, structure and source of masks; boxes are only counted"
columns:
  - {name: image, dtype: string, meaning: "name of the case"}
  - structure
  - {name: source, dtype: string, meaning: "name of the reader or model, or consensus"}
  - {name: source_type, dtype: string, meaning: "reader, consensus or model"}
  - {name: count, dtype: integer, meaning: "number of instances or boxes or, in a plain mask, of connected components that aren't specks"}
  - {name: num_truncated, dtype: integer, nullable: true, may_be_absent: true, meaning: "how many of these touch the image's border or a gap, so that their size is unknown"}
  - {name: total_size, dtype: number, nullable: true, meaning: "volume of the whole mask; in 2D, its area"}
  - {name: mean_size, dtype: number, nullable: true, meaning: "mean volume or area of what was counted and isn't truncated"}
  - {name: size_unit, dtype: string, nullable: true, meaning: "mm² or mm³; µm² or µm³ for pixels below 0.03 mm; pixels or voxels without a spacing"}
  - {name: "mean_intensity*", dtype: number, nullable: true, meaning: "mean of the image in the whole mask; with several channels, each column ends in a channel's name; missing for a blank channel"}
  - {name: "max_suv*", dtype: number, unit: g/ml, nullable: true, meaning: "highest value in the mask, for PET in SUV"}
  - {name: intensity_unit, dtype: string, nullable: true, meaning: "the unit of that mean, or of each channel's; `relative` values depend on the scanner's or the microscope's settings"}
  - {name: num_specks, dtype: integer, nullable: true, meaning: "components of a plain mask that are too small to be counted"}
  - {name: patient_id, nullable: true, meaning: "the case's patient; missing in a prediction"}
  - image_warnings
