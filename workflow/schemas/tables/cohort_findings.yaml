table: cohort_findings
made_by: collect_scans
meaning: "findings.csv: one row per finding in a cohort, by patient, date and rank. Each scan is judged alone; timelines.csv has the changes"
columns:
  - {name: patient_id, meaning: as in scans.csv}
  - {name: date, dtype: string, unit: null, nullable: true, meaning: "day of the study, YYYY-MM-DD"}
  - {columns_of: main_findings}
  - {columns_of: scan_findings, only: [series_uid]}
