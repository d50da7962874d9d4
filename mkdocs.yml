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
      - explanations/glossary.md
  - The LIDC pipeline:
      - guides/lidc.md
      - guides/consensus.md
      - guides/reproduce-papers.md
  - Your data:
      - guides/own-images.md
      - guides/describe-a-folder.md
      - guides/mask-formats.md
      - guides/check-labels.md
      - guides/dicom.md
      - guides/cubes.md
      - guides/public-data.md
      - guides/share-results.md
      - explanations/untrusted-folders.md
  - Train:
      - guides/classifier.md
      - guides/heat-maps.md
      - guides/objects.md
      - guides/few-cases.md
      - explanations/planner.md
      - guides/compare-settings.md
      - guides/own-method.md
  - Evaluate:
      - explanations/evaluation.md
      - explanations/fifth-reader.md
      - guides/compare-readers.md
      - guides/measure.md
      - guides/external-test.md
      - guides/write-up.md
  - Use a model:
      - guides/predict.md
      - guides/export.md
      - guides/registration.md
  - Run on clusters:
      - guides/manage-runs.md
      - guides/slurm.md
      - guides/cloud.md
  - Results and limits:
      - explanations/benchmarks.md
      - explanations/trials.md
      - explanations/tested.md
      - Changelog: changelog.md
  - Develop:
      - explanations/architecture.md
      - explanations/stored-formats.md
      - guides/notebook.md
      - guides/extension.md
      - guides/add-a-task.md
      - guides/add-a-paper.md
      - Contributing: contributing.md
      - Reference:
          - Commands: reference/commands.md
          - Settings: reference/settings.md
          - Studies and experiments: reference/studies.md
          - Tables: reference/tables.md
          - Measures: reference/measures.md
          - reference/api.md
          - reference/steps.md
          - reference/plugins.md
  - Extensions:
      - guides/read-a-ct.md
      - extensions/ct_reader.md
      - Pretrained models: model-card.md
      - guides/restoration.md
      - extensions/restoration.md
      - extensions/low_dose.md
      - extensions/network_zoo.md
      - extensions/self_supervised.md
      - extensions/lidc_papers.md
      - extensions/medmnist.md
      - extensions/other_modalities.md
      - extensions/radiomics.md
      - extensions/textbook.md
      - extensions/generation.md
      - extensions/federated.md
      - extensions/architecture_search.md
      - extensions/prototypes.md
