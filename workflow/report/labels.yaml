# What the report, the cards and the summary call things; see quorum.results.report.labels.ReportLabels.

# The codes in a table's column. Other columns show their codes as they are.
codes:
  cause:
    other_class: possibly the wrong class
    other_case: possibly another case’s mask
    skipped_slices: skipped slices
    empty_mask: empty mask
    far_from_readers: far from the other readers
  data_kind:
    phantom: phantom images
    scan: images of patients
    cut_out: images of patients, cut out around nodules
    pasted: nodules of other patients, or generated ones, pasted into lungs
    empty: no images
  reference: &reference
    consensus: consensus of all readers
    latent: the simulated true surface
    others: the other readers
    readers: each single reader
  our_reference: *reference
  subject:
    blobs: difference of Gaussians
    reader: the left-out reader
    diameter: diameter alone
    volume: volume alone
    characteristics: the other predicted ratings
    difference: classifier − diameter alone
  mask_source:
    readers: the readers
    model: a model
  part:
    cross_validation: cross-validation
    all: all {patients}
    test: locked test set
    folds: all folds
    train: used only for training
  endpoint:
    others: Dice with the majority of the other readers
    readers: Dice with each single reader
    volume: relative error of the volume
    missed: share of lesions missed
    invented: share of false-positive lesions
    hd95: HD95 with single readers
    hausdorff: Hausdorff distance to single readers
    f1: F1 with each single reader
    count: relative error of the count
  verdict:
    not_inferior: not inferior to these {reader}s
    inferior: inferior to these {reader}s
    inconclusive: inconclusive
    none: no verdict
  answer:
    not_inferior: not inferior
    inferior: inferior
    inconclusive: inconclusive
    none: none
  read:
    primary: in the paper or its repository
    second_hand: quoted by others
  property:
    spacing_mm: voxel size (z, y, x), {length}
    shape_vox: size (z, y, x), voxels
    median_vox: median size (z, y, x), voxels
    window: intensity window
  scale:
    mm3: '{volume}'
    percent: '% of the mean'

# "The images were ..."
image_origins:
  node21: NODE21's cubes of 50 mm, downloaded or from your own copy
  phantom: simulated from the readers’ contours; no image was downloaded
  local: read from your own files
  idc: downloaded from the public bucket of the Imaging Data Commons
  tcia: downloaded from The Cancer Imaging Archive (NBIA REST API)

sample_adjectives:
  phantom: simulated
  cut_out: cut-out

# A page exists if a section has content for it. Sections can name others, which come last.
pages:
  index:
    title: Overview
    description: the main results
  models:
    title: Models
    description: how good each model is, where it fails, and every test
  samples:
    title: Images
    description: every {sample}, worst results first
  readers:
    title: Readers
    description: how well the readers agree with each other
  cohort:
    title: Cohort
    description: who was selected, and how {patients} were split
  data:
    title: Data
    description: sources, licences, exclusions and checks
  training:
    title: Training
    description: learning curves and settings of every run
  explanations:
    title: Explanations
    description: which parts of the images the networks relied on
  papers:
    title: Papers
    description: published results on the same data
  provenance:
    title: Provenance
    description: configuration, versions and run times

documents:
  model_card.html: Model card
  data_card.html: Data card
  methods.html: Methods and results
  checklist_claim.html: CLAIM checklist
  checklist_tripod_ai.html: TRIPOD+AI checklist
  checklist_dome.html: DOME checklist
  references.bib: References (BibTeX)
  encoder.md: Card of the best encoder (Markdown)
