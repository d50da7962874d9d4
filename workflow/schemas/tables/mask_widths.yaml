table: mask_widths
made_by: check_labels
meaning: "one row per reader and per site, if there are several with at least five patients: how wide they draw"
columns:
  - {name: kind, dtype: string, meaning: "reader or site"}
  - {name: name, dtype: string, meaning: "name of the reader or the site"}
  - num_patients
  - {name: size_difference, dtype: number, meaning: "median size of its masks over that of the others' masks, minus 1; each size is relative to the model's mask of the same case"}
  - {name: p_value, dtype: number, meaning: "of the Mann-Whitney test of that difference, over patients"}
  - {name: stands_out, dtype: boolean, meaning: "whether the sizes differ by at least a tenth, with p below 0.01 after a Bonferroni correction"}
  - experiment
  - data_kind
