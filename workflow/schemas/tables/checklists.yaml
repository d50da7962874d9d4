table: checklists
made_by: write_report
meaning: one row per item of the checklists CLAIM 2024, TRIPOD+AI and DOME, answered from the run
columns:
  - {name: checklist, dtype: string, unit: null, nullable: false, meaning: "claim, tripod_ai or dome"}
  - {name: item, dtype: string, unit: null, nullable: false, meaning: number in the checklist}
  - {name: section, dtype: string, unit: null, nullable: false, meaning: section of a paper}
  - {name: topic, dtype: string, unit: null, nullable: false, meaning: "requested information, in our words"}
  - {name: status, dtype: string, unit: null, nullable: false, meaning: "reported, not reported, or for the authors if the answer has a gap"}
  - {name: answer, dtype: string, unit: null, nullable: true, meaning: answer from the run}
  - {name: link, dtype: string, unit: null, nullable: true, meaning: "page and anchor of the report, or a file, relative to results/write_cards"}
