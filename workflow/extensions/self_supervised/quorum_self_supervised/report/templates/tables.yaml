# Captions and headings, as in workflow/report/tables.yaml.
probes:
  caption: Learned features and the untrained network’s
  columns:
    experiment: model
    num_labels: labelled {patients}
    learned: '{measure}, learned'
    untrained: '{measure}, untrained'
    pixels: '{measure}, pixels'
    value low high: gain (95 % CI)
    is_better: better than untrained
    minutes: [minutes of training, 1]
