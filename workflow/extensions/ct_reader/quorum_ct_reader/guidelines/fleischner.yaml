# Follow-up of incidental nodules, Fleischner Society 2017. The first row that fits a nodule applies.
# Sizes are [from, below] in whole mm, so 6 to 8 mm is [6, 9]. A solid part counts by its long axis.
topic: guideline
name: Fleischner Society
version: "2017"
applies_to: incidental nodules in adults from 35 years, without cancer or immunosuppression
source: MacMahon 2017, Radiology 284(1), 228-243
url: https://doi.org/10.1148/radiol.2017161659
read: second_hand
note: Recommendations as listed by Radiopaedia and radiology.ae. The rows for masses, and the reminder of the most suspicious nodule, are worded by us.
unknown:
  - the patient's age, history and risk of lung cancer
  - nodules that were missed or not segmented; one or several nodules have different rules
  - a suspicious shape, for which a part-solid nodule needs PET/CT, biopsy or resection
rows:
  - {when: {texture: solid, diameter_mm: [31, .inf]}, answer: "none applies: a mass needs a diagnostic work-up"}
  - {when: {texture: part-solid, diameter_mm: [31, .inf]}, answer: "none applies: a mass needs a diagnostic work-up"}
  - {when: {texture: solid, diameter_mm: [0, 6]}, answer: "no routine follow-up; at high risk, optional CT at 12 months"}
  - {when: {texture: solid, is_single: true, diameter_mm: [6, 9]}, answer: "CT at 6 to 12 months, then consider CT at 18 to 24 months; at high risk, do both"}
  - {when: {texture: solid, is_single: true, diameter_mm: [9, .inf]}, answer: "consider CT at 3 months, PET/CT or tissue sampling"}
  - {when: {texture: solid, is_single: false, diameter_mm: [6, 9]}, answer: "CT at 3 to 6 months, then consider CT at 18 to 24 months; at high risk, do both"}
  - {when: {texture: solid, is_single: false, diameter_mm: [9, .inf]}, answer: "CT at 3 to 6 months, but the most suspicious nodule guides management: for this one, consider CT at 3 months, PET/CT or tissue sampling"}
  - {when: {is_single: true, diameter_mm: [0, 6]}, answer: no routine follow-up}
  - {when: {texture: ground glass, is_single: true, diameter_mm: [6, .inf]}, answer: "CT at 6 to 12 months; if it persists, every 2 years until 5 years"}
  - {when: {texture: part-solid, is_single: true, solid_part_mm: [9, .inf]}, answer: "PET/CT, biopsy or resection"}
  - {when: {texture: part-solid, is_single: true, solid_growth_mm: [2, .inf]}, answer: "PET/CT, biopsy or resection"}
  - {when: {texture: part-solid, is_single: true, solid_part_mm: [6, 9]}, answer: "CT at 3 to 6 months; highly suspicious if it persists"}
  - {when: {texture: part-solid, is_single: true, solid_part_mm: [0, 6]}, answer: "CT at 3 to 6 months; if it persists and its solid part stays below 6 mm, every year for 5 years"}
  - {when: {is_single: false, diameter_mm: [0, 6]}, answer: "CT at 3 to 6 months; if stable, consider CT at 2 and 4 years"}
  - {when: {texture: part-solid, is_single: false, solid_part_mm: [9, .inf]}, answer: "CT at 3 to 6 months, but the most suspicious nodule guides management: for this one, PET/CT, biopsy or resection"}
  - {when: {texture: part-solid, is_single: false, solid_growth_mm: [2, .inf]}, answer: "CT at 3 to 6 months, but the most suspicious nodule guides management: for this one, PET/CT, biopsy or resection"}
  - {when: {texture: part-solid, is_single: false, solid_part_mm: [6, 9]}, answer: "CT at 3 to 6 months, but the most suspicious nodule guides management: this one is highly suspicious if it persists"}
  - {when: {is_single: false, diameter_mm: [6, .inf]}, answer: "CT at 3 to 6 months, then as for the most suspicious nodule"}
