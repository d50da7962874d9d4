# An external test: models that learned from LIDC-IDRI, versus four independent reads of each of 501
# screening CTs (LIDC-annot-NLST501). Nothing is trained. Downloaded a few shards at a time (55 GB):
#   quorum train --study nlst501
# To score the networks of the study lidc too, as one ensemble, add:
#   --config 'external_models={lidc: results/studies/lidc/train_model/unet/*/model.pt}'
# This study has never run on the real images and masks, only on their index and on files that were
# built from their description. See docs/guides/external-test.md.
pathvars:
  results: results/studies/nlst501

source:
  kind: nlst501
  disk_budget_gb: 20

plan_shards:
  num_shards: 24

experiments: []
external_models:
  pretrained: workflow/extensions/ct_reader/pretrained/segmentation.pt
