# Make the pretrained models again, with their card: segmentation and ratings here, from NODE21's
# cubes (0.2 GB), and the networks for nodules and masses in two studies that you run first.
#   quorum train --study pretrained_detector
#   quorum train --study pretrained_lungs
#   quorum train --study pretrained
#   cp results/studies/pretrained/export_pretrained/* workflow/extensions/ct_reader/pretrained
pathvars:
  results: results/studies/pretrained

source:
  kind: node21

select_nodules:
  min_annotations: 3
  num_patients: null

plan_shards:
  num_shards: 2

make_samples:
  shape_vox: [48, 56, 56]

split_patients:
  test_fraction: 0.0
  num_folds: 2

train_model:
  has_validation_fold: false

predict_samples:
  click_offsets_mm: [0, 4]

explain_predictions:
  methods: []

experiments: [pretrained_rating, pretrained_segmentation]
run_folds: [0, 1]
final_models: [pretrained_segmentation, pretrained_rating]

extensions:
  export_pretrained:
    earlier_models:
      - results/studies/pretrained_detector/train_model/pretrained_detection/fold2_seed0/model.pt
      - results/studies/pretrained_lungs/train_model/pretrained_masses/fold3_seed0/model.pt
