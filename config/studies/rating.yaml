# Predict the radiologists' ratings of LIDC-IDRI's nodules (a download of 0.2 GB). In five folds, every
# nodule outside the locked test set is rated by a network that never saw its patient.
#   quorum train --study rating
# To compare with the patients' diagnoses too, get their table as readers.yaml says, and add:
#   --config 'label_malignancy={diagnosis: data/lidc/tcia-diagnosis-data-2012-04-20.xls}'
pathvars:
  results: results/studies/rating

source:
  kind: node21
  published_split: true

select_nodules:
  min_annotations: 3
  num_patients: null

split_patients:
  test_fraction: 0.0

train_model:
  max_steps: 1200

experiments: [unet, rating]
run_folds: [0, 1, 2, 3, 4]
