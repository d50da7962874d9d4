# Captions and headings, as in workflow/report/tables.yaml.

generated-copies:
  caption: Similarity to the nearest training nodule
  columns:
    experiment: model
    subject: 'nodules'
    median:
    highest:

generated-summary:
  caption: Agreement with the descriptions, at equal diameters
  columns:
    experiment: model
    word:
    subject: 'nodules'
    value low high: correlation (95 % CI)
    error_mm: error (mm)
    num_samples: number

generated-volumes:
  caption: New volumes to train a detector
  columns:
    experiment: model
    generated: 'nodules generated'
    kept: volumes (from 3 mm)
