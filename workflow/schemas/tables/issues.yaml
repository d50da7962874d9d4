table: issues
made_by: check_images
meaning: "one row per series: issues in its images, and the decision"
columns:
  - images_uid
  - series_uid
  - patient_id
  - {name: data_kind, nullable: true, meaning: "kind of images; missing if there are no files"}
  - {name: decision, dtype: string, unit: null, nullable: false, meaning: "accepted; partial: used, although slices are missing; repaired: used, with slices left out or gaps uncovered; excluded: not used; not selected: a local series that wasn't checked, because none of its nodules was selected"}
  - {name: reason, dtype: string, unit: null, nullable: true, meaning: "why it was excluded, how it was repaired, or other remarks"}
  - {name: uncovered_nodules, dtype: strings, unit: null, nullable: true, meaning: "ids of nodules whose contours lie outside the image data, so no cube can be made"}
  - {name: num_files, dtype: integer, unit: null, nullable: false, meaning: files found}
  - {name: num_expected, dtype: integer, unit: null, nullable: true, meaning: "files in the public index; missing for volumes, and for simulated images, which only cover a slab"}
  - {name: num_slices, dtype: integer, unit: null, nullable: true, meaning: "slices used, one per position; for volumes, the sum"}
  - {name: num_missing, dtype: integer, unit: null, nullable: true, meaning: "slices missing within the series, from steps that are a multiple of the median"}
  - {name: num_doubled, dtype: integer, unit: null, nullable: true, meaning: slices left out because another one has the same position}
  - {name: num_doubled_different, dtype: integer, unit: null, nullable: true, meaning: number of these whose pixels differ}
  - {name: num_uneven, dtype: integer, unit: null, nullable: true, meaning: steps that are neither the median nor a multiple of it}
  - {name: min_z_mm, dtype: number, unit: mm, nullable: true, meaning: "z of the lowest slice (LPS)"}
  - {name: max_z_mm, dtype: number, unit: mm, nullable: true, meaning: "z of the highest slice (LPS)"}
  - {name: slice_spacing_mm, dtype: number, unit: mm, nullable: true, meaning: "median step of ImagePositionPatient along the slices' normal"}
  - {name: max_gap_mm, dtype: number, unit: mm, nullable: true, meaning: longest step}
  - {name: slice_thickness_mm, dtype: number, unit: mm, nullable: true, meaning: "SliceThickness from the header, only for comparison"}
  - {name: pixel_spacing_mm, dtype: number, unit: mm, nullable: true, meaning: spacing between rows}
  - {name: column_spacing_mm, dtype: number, unit: mm, nullable: true, meaning: spacing between columns}
  - {name: num_rows, dtype: integer, unit: pixel, nullable: true, meaning: rows of a slice; missing for cut-outs}
  - {name: num_columns, dtype: integer, unit: pixel, nullable: true, meaning: columns of a slice; missing for cut-outs}
  - {name: tilt_deg, dtype: number, unit: degree, nullable: true, meaning: "angle between the stack and its slices' normal"}
  - {name: off_axis_deg, dtype: number, unit: degree, nullable: true, meaning: "angle between the slices' normal and the patient's axis"}
  - {name: orientation, dtype: numbers, unit: null, nullable: true, meaning: "ImageOrientationPatient of the first slice, or the volume's equivalent"}
  - {name: rescale_slope, dtype: number, unit: HU, nullable: true, meaning: RescaleSlope of most slices; each slice's own value is used}
  - {name: rescale_intercept, dtype: number, unit: HU, nullable: true, meaning: RescaleIntercept of most slices; each slice's own value is used}
  - {name: padding_value, dtype: integer, unit: null, nullable: true, meaning: "PixelPaddingValue of most slices, with the pixels' signedness"}
  - {name: transfer_syntax, dtype: string, unit: null, nullable: true, meaning: TransferSyntaxUID of most slices}
  - {name: manufacturer, dtype: string, unit: null, nullable: true, meaning: Manufacturer}
  - {name: kernel, dtype: string, unit: null, nullable: true, meaning: ConvolutionKernel}
