table: patient_findings
made_by: read_scan
meaning: "findings.csv of several patients: one row per finding"
columns:
  - {columns_of: read_patients, only: [patient_id]}
  - {columns_of: main_findings}
