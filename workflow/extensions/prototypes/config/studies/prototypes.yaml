# Suspicion of malignancy in LIDC-IDRI's nodules (a download of 0.2 GB): a network that shows the
# training nodules behind each prediction, compared with an ordinary classifier. One fold each.
#   make run ARGS="--configfile workflow/extensions/prototypes/config/studies/prototypes.yaml"
pathvars:
  results: results/studies/prototypes

source:
  kind: node21
  published_split: true

select_nodules:
  min_annotations: 3
  num_patients: null

split_patients:
  test_fraction: 0.0

experiments: [suspicion, suspicion_prototypes]
run_folds: [0]
