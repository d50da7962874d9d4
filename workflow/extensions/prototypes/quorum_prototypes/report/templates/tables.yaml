# Captions and headings, as in workflow/report/tables.yaml.

prototype-evidence:
  caption: Terms of each {nodule}’s logit
  columns:
    sample_id: '{nodule}'
    training_sample_id:
    stands_for: class
    similarity:
    weight:
    contribution:
    prototype:
    experiment: model
    fold:
    seed:

prototypes:
  caption: 'Prototypes: training {samples} that represent a class'
  meanings_from: prototype_evidence
  columns:
    training_sample_id:
    stands_for: class
    weight:
    prototype:
    experiment: model
    fold:
    seed:
