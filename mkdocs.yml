# `make docs` builds the site. It loads nothing from a network, so it also works from a disk.
site_name: Quorum
site_description: From readers' marks on medical images to trained and evaluated models
site_dir: build/site
strict: true
exclude_docs: /examples/
hooks: [workflow/tools/site_hooks.py]
use_directory_urls: false

validation:
  omitted_files: warn
  anchors: warn
  unrecognized_links: warn

theme:
  name: material
  font: false
  features: [content.code.copy, navigation.footer, navigation.sections, navigation.tabs]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: teal}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: teal}
extra_css: [site.css]

markdown_extensions:
  - attr_list
  - pymdownx.highlight
  - pymdownx.superfences
  - pymdownx.snippets: {base_path: !relative $config_dir, check_paths: true}
  - toc: {permalink: true, toc_depth: 3}

plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [scripts, workflow/extensions/ct_reader]
          options:
            members_order: source
            show_root_heading: true
            show_source: false

nav:
  - Start:
      - index.md
      - install.md
      - tutorial.md
      - Changelog: changelog.md
  - How to:
      - guides/compare-readers.md
      - guides/measure.md
      - guides/registration.md
      - Use models:
          - guides/read-a-ct.md
          - guides/follow-up.md
          - guides/fine-tune-the-detector.md
          - guides/export-samples.md
          - guides/external-test.md
          - guides/export.md
          - guides/share-results.md
          - guides/deidentify.md
      - Train:
          - guides/own-images.md
          - guides/pet.md
          - guides/objects.md
          - guides/restoration.md
          - guides/cubes.md
          - guides/consensus.md
          - guides/few-cases.md
          - guides/predict.md
          - guides/take-a-model-away.md
          - guides/describe-a-folder.md
          - guides/dicom.md
          - guides/mask-formats.md
          - guides/public-data.md
          - guides/compare-settings.md
          - guides/own-method.md
          - guides/classifier.md
          - guides/heat-maps.md
          - guides/classifier-options.md
          - guides/write-up.md
          - guides/notebook.md
          - guides/reproduce-papers.md
      - Run:
          - guides/check-a-machine.md
          - guides/manage-runs.md
          - guides/snakemake.md
          - guides/slurm.md
          - guides/shared-machines.md
          - guides/cloud.md
      - Extend:
          - guides/extension.md
          - guides/add-a-data-set.md
          - guides/change-the-training-step.md
          - guides/add-a-task.md
          - guides/add-a-rule.md
          - guides/add-a-measure.md
          - guides/add-a-paper.md
  - Reference:
      - Commands: reference/commands.md
      - Settings: reference/settings.md
      - Studies and experiments: reference/studies.md
      - Tables: reference/tables.md
      - Measures: reference/measures.md
      - reference/api.md
      - reference/steps.md
      - reference/plugins.md
      - Pretrained models: model-card.md
  - Explanations:
      - explanations/architecture.md
      - explanations/fifth-reader.md
      - explanations/evaluation.md
      - explanations/shards.md
      - explanations/stored-formats.md
      - explanations/planner.md
      - explanations/trials.md
      - explanations/classifiers.md
      - explanations/output-folders.md
      - explanations/nifti-geometry.md
      - explanations/untrusted-folders.md
      - explanations/glossary.md
      - explanations/benchmarks.md
      - explanations/tested.md
  - Extensions:
      - extensions/network_zoo.md
      - extensions/self_supervised.md
      - extensions/ct_reader.md
      - extensions/lidc_papers.md
      - extensions/medmnist.md
      - extensions/other_modalities.md
      - extensions/radiomics.md
      - extensions/textbook.md
      - extensions/generation.md
      - extensions/restoration.md
      - extensions/low_dose.md
      - extensions/federated.md
      - extensions/architecture_search.md
      - extensions/prototypes.md
  - Contributing: contributing.md
