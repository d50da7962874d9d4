table: nodule_timeline
made_by: read_scan
meaning: "one row per nodule of a patient and scan, the oldest scan first"
columns:
  - {name: nodule, dtype: integer, unit: null, nullable: false, meaning: "number of the nodule in this patient, from 1"}
  - {name: series_uid, meaning: "SeriesInstanceUID, or the volume's file name"}
  - {name: date, dtype: string, unit: null, nullable: true, meaning: "date of the scan, such as 2024-05-31"}
  - {name: rank, dtype: integer, unit: null, nullable: true, meaning: "its number among this scan's findings; missing in earlier scans"}
  - {name: in_scan, dtype: string, unit: null, nullable: false, meaning: "segmented; not segmented; outside the scan; not registered (its place wasn't found)"}
  - {name: center_lps_mm, dtype: numbers, unit: mm, nullable: true, meaning: LPS x y z of its place in this scan}
  - {name: side, dtype: string, unit: null, nullable: false, meaning: "left, right, or unknown if no lungs were found"}
  - {name: texture, dtype: string, unit: null, nullable: true, meaning: "solid, part-solid or ground glass, as in the latest scan"}
  - {name: diameter_mm, dtype: number, unit: mm, nullable: true, meaning: "mean of long and short axis, at this scan's own resolution"}
  - {name: volume_mm3, dtype: number, unit: mm3, nullable: true, meaning: "volume of the mask that LIDC-IDRI's readers would draw, likewise"}
  - {name: tight_volume_mm3, dtype: number, unit: mm3, nullable: true, meaning: "volume of the tight mask, likewise"}
  - {name: in_earlier, dtype: string, unit: null, nullable: true, meaning: "what the latest earlier scan of its place shows: segmented; absent (the nodule is new); unclear (something is there, but the masks can't be compared); outside the scan; not registered. Missing without an earlier scan"}
  - {name: interval_days, dtype: integer, unit: d, nullable: true, meaning: time since that scan}
  - {name: previous_volume_mm3, dtype: number, unit: mm3, nullable: true, meaning: volume of the tight mask in that scan}
  - {name: compared_volume_mm3, dtype: number, unit: mm3, nullable: true, meaning: "volume of the tight mask in this scan, measured in the same way; 0 if the nodule is gone"}
  - {name: compared_slices_mm, dtype: number, unit: mm, nullable: true, meaning: "for unlike reconstructions, the thickness of the slices in which both volumes were measured"}
  - {name: growth, dtype: number, unit: null, nullable: true, meaning: relative change between these two volumes}
  - {name: growth_limit, dtype: number, unit: null, nullable: true, meaning: "relative change that the error of measurement explains, for this size, texture and pair of reconstructions"}
  - {name: is_beyond_error, dtype: boolean, unit: null, nullable: true, meaning: whether the nodule grew or shrank by more than that}
  - {name: doubling_time_days, dtype: number, unit: d, nullable: true, meaning: volume doubling time; only for growth beyond that error}
  - {name: diameter_change_mm, dtype: number, unit: mm, nullable: true, meaning: "change of the diameter; Lung-RADS calls more than 1.5 mm in 12 months growth"}
  - {name: solid_diameter_change_mm, dtype: number, unit: mm, nullable: true, meaning: change of the solid part's diameter}
  - {name: growth_since_first, dtype: number, unit: null, nullable: true, meaning: "relative change of the volume since the first scan in which it was segmented; from the third on"}
  - {name: doubling_time_since_first_days, dtype: number, unit: d, nullable: true, meaning: "volume doubling time over that span; only for growth beyond the error"}
  - {name: lung_rads, dtype: string, unit: null, nullable: true, meaning: "Lung-RADS category at this date, given the scans before"}
  - {name: lung_rads_rule, dtype: string, unit: null, nullable: true, meaning: version and conditions of the rule that applied}
