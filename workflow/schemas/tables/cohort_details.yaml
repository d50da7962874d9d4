table: cohort_details
made_by: collect_scans
meaning: "details.csv: the rows of findings.csv with all their columns, not rounded"
columns:
  - {name: patient_id, meaning: as in scans.csv}
  - {name: date, dtype: string, unit: null, nullable: true, meaning: "day of the study, YYYY-MM-DD"}
  - {columns_of: scan_findings}
