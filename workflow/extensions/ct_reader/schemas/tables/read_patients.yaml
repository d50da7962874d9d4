table: read_patients
made_by: read_scan
meaning: "patients.csv: one row per patient, including those without findings and those who weren't read"
columns:
  - {name: patient_id, meaning: "PatientID, or else the study's UID; for a volume or for damaged files, the path"}
  - {name: folder, dtype: string, unit: null, nullable: true, meaning: the folder with the patient's report}
  - {name: num_findings, dtype: integer, unit: null, nullable: true, meaning: number of listed findings}
  - {name: limitations, dtype: string, unit: null, nullable: true, meaning: what limits the reading of the scan}
  - {name: error, dtype: string, unit: null, nullable: true, meaning: why the patient wasn't read}
