table: group_differences
made_by: compare
meaning: "one row per structure, measure, source, and group of --subgroups other than the control"
columns:
  - {columns_of: measurement_agreement, only: [structure, measure]}
  - {name: grouping, dtype: string, meaning: "the column of --subgroups"}
  - {name: group, dtype: string, meaning: "one of its values, or its third for numbers"}
  - {name: control, dtype: string, meaning: "the group that it is compared with"}
  - {columns_of: measurements, only: [source, source_type]}
  - {name: difference, dtype: number, nullable: true, meaning: "the group's mean over patients minus the control's"}
  - {name: low, meaning: "lower end of its 95 % interval by Welch's t test, or for the same patients by the paired one with half the degrees of freedom; missing with fewer than 3 patients"}
  - high
  - {name: p_value, dtype: number, nullable: true, meaning: "two-sided p value of that test, without correction"}
  - {name: p_any_difference, dtype: number, nullable: true, meaning: "p value for whether any groups differ by this source: Kruskal-Wallis for three or more groups of different patients, and otherwise the lowest p_value with Bonferroni's correction"}
  - {name: mean, dtype: number, nullable: true, meaning: "the group's mean over patients"}
  - {name: control_mean, dtype: number, nullable: true, meaning: "the control's"}
  - {name: unit, dtype: string, nullable: true, meaning: "that of the means and the difference"}
  - {name: num_patients, meaning: "the group's patients with a value"}
  - {name: num_control_patients, dtype: integer, meaning: "the control's"}
