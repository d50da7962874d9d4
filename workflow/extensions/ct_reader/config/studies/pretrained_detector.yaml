# The pretrained detector, from real nodules in their own surroundings and 20 whole scans (2 GB).
#   quorum train --study pretrained_detector
# With copies of the data, set source.root (the series, each named after its UID), source.cubes
# and download_files.copies.zhu2018.
pathvars:
  results: results/studies/pretrained_detector

source:
  kind: cubes_and_lungs
  series_list: pretrained_series
  # The model card is measured on the original files.
  keep_dicom: true
  # The tumours that come with masks, and one that was seen on the images.
  known:
    113_HM10395: [[60.0, 143.3, -944.1, 51]]
    LCTSC-Test-S1-101: [[91.1, -182.5, -358.8, 18]]
    QIN-LSC-0028: [[96.4, -172.4, 305.9, 29.8]]
    QIN-LSC-0064: [[52.3, -85.8, 277.4, 39]]
    QIN-LUNG-01-0007: [[-64.5, -167.6, 279.9, 29.7]]
  # These spots look like nodules or masses, but aren't among the known nodules.
  ignore_regions:
    113_HM10395: [[107, 130, -955, 6]]
    A042359: [[-93, 10, 1695, 14], [-93, -25, 1709, 22], [-89, 32, 1697, 8]]
    C3N-00247: [[-82, -192, -195, 24], [107, -131, -195, 6], [-87, -129, -39, 6], [-19, -231, -157, 6],
                [-114, -125, -155, 6], [-49, -227, -161, 6]]
    LCTSC-Test-S1-101: [[-90, -142, -489, 16]]
    LCTSC-Test-S1-102: [[99, -143, -506, 14]]
    QIN-LSC-0064: [[-99, -96, 221, 6], [71, -209, 247, 6], [-91, -76, 179, 6], [51, -140, 174, 6],
                   [-35, -164, 319, 6], [109, -116, 170, 6], [-85, -92, 162, 10], [-113, -110, 161, 12]]

# The series whose cubes are downloaded.
select_nodules:
  min_annotations: 3
  num_patients: null

plan_shards:
  num_shards: 2

make_samples:
  spacing_mm: [1, 1, 1]
  shape_vox: null

split_patients:
  test_fraction: 0.0
  num_folds: 2

train_model:
  has_validation_fold: false
  max_steps: 3200

experiments: [pretrained_candidates, pretrained_detection]
run_folds: [0, 1]
final_models: [pretrained_detection]
