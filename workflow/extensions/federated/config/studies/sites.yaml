# What happens on scanners that a network has never seen, and if sites can't share their images? Segmentation
# learned from one manufacturer's scanners, from all, federated, and with differential privacy. One fold;
# a download of 0.2 GB.
#   make run ARGS="--configfile workflow/extensions/federated/config/studies/sites.yaml"
# Between machines: see the README.md of this extension.
pathvars:
  results: results/studies/sites

source:
  kind: node21
  published_split: true

select_nodules:
  min_annotations: 3
  num_patients: null

split_patients:
  test_fraction: 0.0
  site: manufacturer

train_model:
  network: {name: strided_unet, channels: [16, 32, 64, 128], num_res_units: 0}
  target: soft
  max_steps: 2000
  validate_every_steps: 2000
  has_validation_fold: false

predict_samples:
  click_offsets_mm: [0]
  flips: false

explain_predictions:
  methods: []

experiments: [sites, sites_private, sites_federated, sites_proximal, sites_in_turn, sites_pooled]
run_folds: [0]
