table: xml_sessions
made_by: read_xml
meaning: "one row per reading session: one radiologist reading one series; the number doesn't identify a person"
columns:
  - series_uid
  - patient_id
  - {name: session, dtype: integer, unit: null, nullable: false, meaning: "number of the session in its file, from 1"}
  - {name: file, dtype: string, unit: null, nullable: false, meaning: file that contains it}
  - {name: reader, dtype: string, unit: null, nullable: true, meaning: "servicingRadiologistID as released; anonymous nearly everywhere"}
  - {name: num_annotations, dtype: integer, unit: null, nullable: false, meaning: "nodules of at least 3 mm, with contours"}
  - {name: num_small_nodules, dtype: integer, unit: null, nullable: false, meaning: "nodules under 3 mm, a point each"}
  - {name: num_non_nodules, dtype: integer, unit: null, nullable: false, meaning: "other marks of at least 3 mm, a point each"}
  - {name: is_blank, dtype: boolean, unit: null, nullable: false, meaning: "the radiologist marked nothing"}
  - {name: is_used, dtype: boolean, unit: null, nullable: false, meaning: "its marks belong to this series"}
  - {name: reason, dtype: string, unit: null, nullable: true, meaning: "why it is not used"}
  - {name: detail, dtype: string, unit: null, nullable: true, meaning: details}
