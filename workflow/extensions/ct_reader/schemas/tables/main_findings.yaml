table: main_findings
made_by: read_scan
meaning: "findings.csv: the main columns of scan_findings, rounded. details.csv has all of them"
columns:
  - columns_of: scan_findings
    only: [rank, kind, probability, side, center_lps_mm, texture, diameter_mm, long_axis_mm, short_axis_mm, solid_diameter_mm, volume_mm3, lung_rads, fleischner, data_kind, is_truncated, limitations]
