# Captions and headings, as in workflow/report/tables.yaml.

membership:
  caption: Training {samples} versus held-out ones
  columns:
    experiment: model
    fold:
    seed:
    epsilon:
    value low high: AUC (95 % CI)
    num_known: training {samples}
    num_others:

sites-measures:
  caption: Measures by site
  columns:
    experiment: model
    trained_on:
    trained_patients: training {patients}
    site: scored on
    measure:
    value low high: value (95 % CI)
    num_patients:
