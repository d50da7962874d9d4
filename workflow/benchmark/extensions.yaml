# The runs of `make benchmark` that show the extensions on real images. Their names in RUNS begin with
# `extensions/`, as in extensions/radiomics. Those of `federated` are in networks.yaml.
#
# Each of `trainings` is a call of `quorum train`: its `flags`, and a file of `settings` on top of the study's.
# $sets is the folder of the data sets, and $laid_out the result of lay_out.py for `lays_out`. All share one
# working directory, so that the store saves repeated work. `experiments` are written into it.
radiomics:
  sources: &cubes
    node21: the folder nodule_patches of https://github.com/node21challenge/node21_generation_baseline
  trainings:
    - flags: [--study, rating]
      settings:
        source: &root {root: $sets/node21}
        run_folds: [0, 1]
        # This only shortens the segmenter, whose masks the benchmark doesn't use.
        train_model: {max_steps: 100}
        predict_samples: &once {click_offsets_mm: [0], flips: false}
        explain_predictions: {methods: []}
        write_report: {extras: [radiomics]}

self_supervised:
  sources: *cubes
  experiments:
    short_autoencoder: {recipe_of: encoder_autoencoder, max_steps: 400, seeds: [0, 1, 2]}
    # Those of few_ratings and few_nodule_masks.
    ratings_from_scratch: &ratings
      task: {name: rating}
      network:
        name: class_map
        channels: [16, 32, 32, 64, 64, 96, 96]
        strides: [2, 1, 2, 1, 2, 1, 1]
        dropout: 0.0
        block: plain
      training_patients: 0.1
      seeds: [0, 1, 2]
      batch_size: 16
      max_steps: 200
    ratings_pretrained:
      <<: *ratings
      start_from: &encoder {weights: "experiment:short_autoencoder"}
    masks_from_scratch: &masks
      network: {name: encoder_unet}
      training_patients: 0.1
      seeds: [0, 1, 2]
      flip_axes: [y, x]
      batch_size: 4
      max_steps: 400
    masks_pretrained: {<<: *masks, start_from: *encoder}
  trainings:
    - flags: [--study, ladder]
      settings:
        source: *root
        experiments: [masks_pretrained, masks_from_scratch, ratings_pretrained, ratings_from_scratch]

generation:
  sources:
    <<: *cubes
    chest_cts: &cts a folder of DICOM files for each patient in pasted_lungs.py, from https://www.cancerimagingarchive.net
  experiments:
    few_real: &detector {recipe_of: centre_map, max_steps: 600, validate_every_steps: 600, training_samples: {nodules_from: few}}
    few_and_generated: {<<: *detector, training_samples: {nodules_from: generated}}
  trainings:
    - flags: [--study, synthetic_nodules]
      settings: {source: *root}
    - flags: [--study, few_nodules]
      settings:
        source:
          root: $sets/chest_cts
          series_list: null
          lungs: ["LIDC-IDRI-000[125678]", "LIDC-IDRI-00[12][08]", LIDC-IDRI-0293, 113_HM10395]
          known: {113_HM10395: [[58.9, 142.1, -944.1, 51]]}
          copies: 3
        experiments: [few_and_generated, few_real]
        run_folds: [0, 1]

low_dose:
  sources:
    chest_cts: *cts
    lidc-vois: the folder of that name that `make test-data` downloads
  lays_out: pasted_lungs
  trainings:
    - flags: [--study, low_dose, --config, "train_model={max_steps: 500, validate_every_steps: 500}"]
      settings:
        source: {root: $laid_out, lungs: "*.nii.gz"}
        run_folds: [0, 1]

architecture_search:
  sources: *cubes
  # A sixth of the paper's width, so that a CPU can train the supernet.
  experiments:
    bixnas: &narrow {network: {name: bixnas, block_channels: 8, full_size_channels: 8}}
    published_skips: {<<: *narrow, seeds: [0, 1, 2]}
  trainings:
    - flags: [results/studies/skips/search_skips/fold0_seed0.yaml, --study, nodules]
      settings: &skips
        pathvars: {results: results/studies/skips}
        source: *root
        train_model:
          crop_vox: [24, 32, 32]
          training_crop_vox: null
          max_shift_vox: [3, 3, 3]
          batch_size: 4
          max_steps: 250
          validate_every_steps: 250
        predict_samples: *once
        extensions: {search_skips: {num_steps: 200}}
    # run_extension.py writes the searched and the random ones after the search.
    - flags: [--study, nodules]
      settings:
        <<: *skips
        experiments: [searched_skips, random_skips0, random_skips1, random_skips2, published_skips]

other_modalities:
  sources:
    chase_db1: photographs and masks of https://researchinnovation.kingston.ac.uk/en/datasets/chasedb1-retinal-vessel-reference-dataset-4
    busi: benign, malignant and normal of https://scholar.cu.edu.eg/?q=afahmy/pages/dataset
  trainings:
    - flags: [--study, ultrasound]
      settings: {source: {root: $sets/busi}}
    - flags: [--data, $sets/busi]
      settings:
        pathvars: {results: results/studies/busi}
        split_patients: {test_fraction: 0.0, num_folds: 3}
        experiments: [classes]
    - flags: [--study, fundus]
      settings: {source: {root: $sets/chase_db1}}
