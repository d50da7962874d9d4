table: papers
made_by: compare_papers
meaning: one row per published result, as context for our run of the closest protocol
columns:
  - {name: topic, dtype: string, unit: null, nullable: false, meaning: "segmentation, distribution, malignancy or detection"}
  - {name: method, dtype: string, unit: null, nullable: false, meaning: the paper's method}
  - {name: metric, dtype: string, unit: null, nullable: false, meaning: "Dice, IoU, GED² (squared generalised energy distance, lower is better), accuracy, AUC or CPM"}
  - {name: value, dtype: number, unit: null, nullable: true, meaning: the published result; missing if none was given}
  - {name: spread, dtype: number, unit: null, nullable: true, meaning: "its standard deviation, if stated"}
  - {name: nodules, dtype: string, unit: null, nullable: false, meaning: "number and selection of nodules, or unknown"}
  - {name: readers, dtype: string, unit: null, nullable: false, meaning: "what the paper says about readers, or unknown"}
  - {name: consensus, dtype: string, unit: null, nullable: false, meaning: "how the reference was made from the readers, or unknown"}
  - {name: split, dtype: string, unit: null, nullable: false, meaning: "how test cases were set apart, or unknown"}
  - {name: input, dtype: string, unit: null, nullable: false, meaning: "input at prediction, or unknown"}
  - {name: reader_values, dtype: numbers, unit: null, nullable: true, meaning: "the readers' result in the same metric, if stated or derived from the paper's difference; two values if the sign of that difference is unknown; empty if unknown"}
  - {name: source, dtype: string, unit: null, nullable: false, meaning: where it was published}
  - {name: url, dtype: string, unit: null, nullable: true, meaning: link to it}
  - {name: read, dtype: string, unit: null, nullable: false, meaning: "primary: in the paper or its repository; second_hand: quoted by others"}
  - {name: note, dtype: string, unit: null, nullable: true, meaning: remarks}
  - {name: our_experiment, dtype: string, unit: null, nullable: true, meaning: our run of the closest protocol; missing if there is none}
  - {name: our_reference, dtype: string, unit: null, nullable: true, meaning: "reference, as in summary.csv"}
  - {name: our_value, dtype: number, unit: null, nullable: true, meaning: mean over nodules}
  - {name: our_low, dtype: number, unit: null, nullable: true, meaning: lower end of the 95 % bootstrap interval over patients}
  - {name: our_high, dtype: number, unit: null, nullable: true, meaning: upper end of the interval}
  - {name: our_num_nodules, dtype: integer, unit: null, nullable: true, meaning: nodules}
  - {name: our_num_patients, dtype: integer, unit: null, nullable: true, meaning: patients}
  - {name: our_reader_definition, dtype: string, unit: null, nullable: true, meaning: "the definition of agreement among our readers that is closest to reader_values: pairs, others (three) or all (four, including itself); for an energy distance: diversity, 1 - IoU of distinct pairs of readers"}
  - {name: our_reader_value, dtype: number, unit: null, nullable: true, meaning: our readers' result by that definition}
  - {name: differences, dtype: string, unit: null, nullable: false, meaning: differences between the protocols; details that we haven't read are unknown}
  - {name: no_value_reason, dtype: string, unit: null, nullable: true, meaning: "why we have no result: simulated images, no run of this task, no such experiment"}
  - {name: data_kind, nullable: true, meaning: "the kind of images of our run; missing if there is none"}
