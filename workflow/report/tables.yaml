# The captions and headings of the report's tables; see quorum.results.report.tables.TableLabels.
# - A column without a heading is called by its name. A number after a heading is its decimals.
# - `value low high` is a value with its interval.
# - {sample}, {patients}, {reader}, {length} and the like are the data set's own nouns and unit.

assumptions:
  caption: Scientific choices in the code
  columns:
    choice:
    file:
    line:

bland-altman:
  caption: Agreement of volumes
  columns:
    experiment: model
    subject: volume of
    reference: compared with
    scale:
    bias bias_low bias_high: [bias (95 % CI), 1]
    standard_deviation: [standard deviation, 1]
    limit_low: [lower limit, 1]
    limit_high: [upper limit, 1]
    slope:
    num_samples:
    num_patients:

by-structure:
  caption: Scores of each structure, the lowest first
  columns:
    structure:
    experiment: model
    value low high: Dice (95 % CI)
    hd95_mm: ['HD95, {length}', 2]
    num_samples:

by-group:
  caption: By subgroup
  columns:
    experiment: model
    part:
    group: by
    level: '{samples} with'
    num_samples:
    num_patients:
    consensus_dice consensus_low consensus_high: Dice with the consensus (95 % CI)
    model_dice: model versus the other readers
    reader_dice: '{reader} versus the other readers'
    difference low high: difference (95 % CI)
    hit_rate: hit rate

calibration:
  caption: Calibration and diversity, means over {nodules}
  meanings_from: distributions
  columns:
    experiment: model
    num_samples:
    num_masks: masks per {nodule}
    brier_band:
    bias_band:
    ged_squared:
    ged_squared_distinct:
    samples_diversity: diversity of the model’s masks
    readers_diversity:

checks:
  caption: Data checks
  columns:
    check:
    scope:
    is_passed:
    value:
    limit:
    detail:

classifiers:
  caption: Each class versus the rest
  meanings_from: classifier_summary
  columns:
    experiment: model
    class:
    measure:
    subject: predicted from
    value low high: value (95 % CI)
    num_samples:
    num_true: in this class
    num_patients:

cohort-flow:
  caption: Every step of the selection
  columns:
    criterion:
    num_in:
    num_dropped: left out
    num_out: remaining
    note:

detection-differences:
  caption: These trained models on the same {nodules}, at one false positive per scan
  columns:
    experiment: model
    first: compared with
    value low high: difference in sensitivity ({interval})
    verdict: '{nodules} found'
    num_nodules:

detection-groups:
  caption: Sensitivity at one false positive per scan, by size and texture
  columns:
    experiment: model
    subject: detector
    group: '{nodules}'
    num_nodules: number
    sensitivity:

detection-papers:
  caption: Scans of {patients}
  columns:
    method:
    cpm: [CPM, 3]
    split:
    note:
    read:

disagreed:
  caption: Worst agreement between readers
  meanings_from: sample_results
  columns:
    sample_id: '{sample}'
    structure:
    patient_id:
    is_failure: missed
    consensus_dice: Dice with the consensus
    difference: model − {reader}
    pair_dice: Dice between readers
    diameter_mm: ['diameter, {length}', 1]

dropped:
  caption: Samples left out
  meanings_from: dropped_samples
  columns:
    sample_id:
    patient_id:
    reason:
    detail:

explanation-sanity:
  caption: Similarity to the heat maps of a network with randomised weights
  columns:
    experiment: model
    method:
    randomised_share: layers randomised
    num_samples: heat maps
    spearman: Spearman’s ρ
    spearman_max: largest ρ

explanation-tests:
  caption: Heat maps compared with the readers’ masks
  columns:
    experiment: model
    method:
    test:
    mean: heat map
    control:
    value low high: gain (95 % CI)
    num_patients:
    is_better: better than its control

failures:
  caption: Failures by model
  columns:
    experiment: model
    num_masks: masks scored
    num_failures: missed
    num_empty: no mask in some run
    num_behind: worse than the {reader}

fifth-reader:
  caption: Model and {reader}
  columns:
    experiment: model
    part:
    structure:
    endpoint: measure
    model:
    reader: '{reader}'
    difference low high: advantage of the model (95 % CI)
    margin: [margin, 2]
    p_non_inferior: p
    answer:
    verdict:
    num_failed_cases: failed {samples}
    num_samples:
    num_patients:
    num_seeds:
    num_truncated: 'left out: larger than the cube'
    num_too_few_readers: 'left out: too few {reader}s'
    access: test-set access

fifth_reader_sensitivity:
  caption: The test repeated without each {reader} in turn, without suspicious cases, and in subgroups
  columns:
    experiment: model
    part:
    structure:
    analysis:
    endpoint: measure
    difference low high: advantage of the model (95 % CI)
    margin: [margin, 2]
    answer: result
    num_patients:

issues:
  caption: Series that are incomplete, repaired or excluded
  columns:
    patient_id:
    decision:
    reason:
    num_files:
    num_slices:
    num_missing: missing slices
    num_doubled: duplicate slices
    slice_spacing_mm:
    series_uid: series

grid:
  caption: Voxel grid of all {samples}
  columns:
    property:
    values: value
    why: reason

plans:
  caption: The planner's choices
  columns:
    experiment:
    settings:
    why: reason

grouping-decisions:
  caption: Decisions made when grouping by reader
  columns:
    patient_id:
    decision:
    annotation_ids: annotations
    iou:
    gap_mm: ['gap, {length}', 2]
    is_open:

label-counts:
  caption: Suspicion of malignancy, by rule
  columns:
    rule:
    label:
    num_nodules:
    num_patients:

lesion-measures:
  caption: Scores by lesion
  columns:
    experiment: model
    structure:
    measure:
    value low high: [value (95 % CI), 2]

object-measures:
  caption: Scores by object
  columns:
    experiment: model
    scored_on:
    class:
    measure:
    value low high: [value (95 % CI), 2]

left-out:
  caption: Each input left out in turn
  columns:
    experiment: model
    measure:
    left_out:
    mean min max: mean over runs (lowest to highest)
    size: runs

licences:
  caption: Series by licence
  columns:
    license: licence
    num_series:
    num_patients:
    size_gb: ['size in the public archive, GB', 1]

test_set_accesses:
  caption: Accesses to the locked test set
  columns:
    access: access
    time_utc: time, UTC
    experiment: model
    is_exploratory:
    predictions_sha256: digest of the predictions
    plan_sha256: digest of the analysis plan
    code_digest: digest of the code

measures:
  caption: Model and {reader}, both compared with the other readers
  columns:
    experiment: model
    measure:
    model model_low model_high: model
    reader reader_low reader_high: '{reader}'
    difference difference_low difference_high: difference
    num_samples:

origins:
  caption: Provenance of each table
  columns:
    table:
    script:
    code_digest:
    config_digest: settings digest

pairs:
  caption: Paired tests, clustered by {patient}
  columns:
    pair: a − b
    measure:
    reference: compared with
    difference low high: difference (95 % CI)
    p_value: p
    p_adjusted: p, corrected
    mean_a: mean of a
    mean_b: mean of b
    num_samples:
    num_patients:
    lead: '{patients} in whom it is better'
    cancelling_rate: further failures that would cancel the gain

papers:
  caption: Published results
  columns:
    topic:
    method:
    metric:
    value: published
    spread: ± SD
    nodules: cases
    readers: its readers
    consensus: its consensus
    split:
    input:
    note:
    source:

performance:
  caption: By {patient} and scanner
  columns:
    experiment: model
    characteristic:
    level:
    value low high: Dice with the consensus (95 % CI)
    num_samples:
    num_patients:

learning-curve:
  caption: The score by the amount of training data
  columns:
    experiment: model
    training_patients: ["training {patients}", 0]
    measure:
    value low high: score (95 % CI)

pretraining:
  caption: With pretrained weights, and without
  columns:
    experiment: pretrained
    scratch: from scratch
    training_patients:
    measure:
    with:
    without:
    value low high: difference (95 % CI)
    is_better:
    minutes: [minutes of training, 1]
    minutes_before: [minutes of pretraining, 1]

radiomics-stability:
  caption: Agreement of radiomic features between readers’ masks
  columns:
    feature:
    icc low high: [ICC (95 % CI), 2]
    num_folds: folds that use it

rankings:
  caption: Rankings of the test cases
  columns:
    experiment: model
    ranking:
    aurc: AURC
    gain low high: AURC minus that of the ranking by agreement (95 % CI)
    num_worst: cases in the worst tenth
    num_worst_found: ['of these, in the fifth checked first', 1]
    num_cases: '{samples}'
    num_patients:

ranks:
  caption: Ranks
  columns:
    experiment: model
    measure:
    reference: compared with
    value:
    rank rank_low rank_high: [rank (95 % CI), 1]
    num_samples:

rating-characteristics:
  caption: All nine ratings
  columns:
    rating:
    experiment: model
    mask_source: mask of
    correlation low high: [correlation (95 % CI), 2]
    absolute_error: [mean error, 2]
    spread_correlation: [correlation of spread, 2]

rating-diagnoses:
  caption: Patients with a diagnosis
  columns:
    subject: ranked by
    experiment: model
    mask_source: mask of
    value low high: [AUROC (95 % CI), 2]
    num_patients:
    num_malignant:

rating-suspicion:
  caption: Suspicion of malignancy
  meanings_from: rating_summary
  columns:
    measure:
    subject: predicted from
    experiment: model
    mask_source: mask of
    value low high: [value (95 % CI), 3]
    num_samples:
    num_patients:

reader-agreement:
  caption: Agreement beyond Dice
  columns:
    measure:
    value low high: value (95 % CI)
    num_samples:
    num_patients:
    note:

reader-agreement-strata:
  caption: Agreement by kind of {nodule}
  columns:
    stratum: by
    level: '{nodules} with'
    num_samples:
    iou:
    dice:
    hd95_mm:
    alpha_malignancy: α of malignancy
    icc_diameter_mm: ICC of the diameter

readers-agreement:
  caption: Agreement between readers
  columns:
    comparison:
    measure:
    mean:
    median q25 q75: median (quartiles)
    num_values: comparisons
    num_missing: without a value

repaired:
  caption: Samples used after repairs
  meanings_from: samples
  columns:
    sample_id:
    patient_id:
    repairs:

runs:
  caption: Every run
  columns:
    experiment: model
    name: experiment
    fold:
    seed:
    target:
    losses:
    num_parameters:
    num_steps:
    best_step:
    validation_dice: validation Dice
    threshold:
    postprocess: post-processing
    temperature:
    gain_flips: gain from flips
    gain_postprocess: gain from post-processing
    training_s: ['training, s', 0]
    peak_memory_mb: memory, MB
    precision:
    processor:
    gpu: GPU
    commit:
    code_digest: digest of the code
    data_sha256: digest of the data
    diff: settings that differ from the default

splits:
  caption: Parts of the split
  columns:
    part:
    num_patients:
    num_samples:

spread:
  caption: Spread over folds and seeds
  columns:
    experiment: model
    measure:
    reference: compared with
    over:
    num_values: number
    mean:
    standard_deviation:
    smallest:
    largest:

round-trip:
  caption: Masks resampled back to their original grids
  columns:
    structure:
    num_samples: '{samples}'
    mean_dice: mean Dice with the original
    min_dice: lowest Dice
    volume_change: ['change of size, %', 1]
    num_lost_parts: lost components

round-trip-objects:
  caption: Objects that the model can’t learn from, because they overlap or are too small
  columns:
    structure: class
    num_objects: objects
    num_merged_objects: merged or hidden
    num_vanished_objects: vanished

round-trip-losses:
  caption: Masks that lost a connected component, or merged with another structure
  columns:
    sample_id:
    structure:
    round_trip_dice: Dice with the original
    num_lost_parts: lost components
    merged_with: merged with

reader-pairs:
  caption: Each pair of readers, on the images’ own grids
  columns:
    structure:
    readers:
    num_samples: '{samples}'
    dice dice_low dice_high: Dice (95 % CI)
    hd95_mm hd95_mm_low hd95_mm_high: HD95, {length}
    assd_mm assd_mm_low assd_mm_high: ASSD, {length}

structures:
  caption: Masks by structure
  columns:
    structure:
    num_samples: '{samples}'
    num_empty: empty
    pairs pairs_low pairs_high: Dice between two readers (95 % CI)
    others others_low others_high: Dice of a reader with the others (95 % CI)
    share_all: fraction of the volume segmented by all readers

test-set-dice:
  caption: Dice with the reference on the test set
  columns:
    experiment: model
    structure:
    num_samples: '{samples}'
    value low high: value (95 % CI)

suspects:
  caption: The {samples} whose labels stand out
  columns:
    rank:
    case: '{sample}'
    cause:
    detail: evidence
    reader:
    other_case: belongs to
    is_held_out: held out
    score: ['how unusual (from 1, it stands out)', 1]

disagreements:
  caption: Marks with a Dice below {dice} with the majority of the others
  columns:
    patient_id: '{patient}'
    sample_id: '{sample}'
    reader:
    dice: [Dice, 2]
    kind: kind of disagreement
    detail: evidence

reviewed:
  caption: Labels that were corrected, called right or left out in a review
  meanings_from: reviewed_labels
  columns:
    case: '{sample}'
    reader:
    state: outcome

mask-widths:
  caption: How wide each reader or site draws
  columns:
    kind:
    name:
    num_patients:
    size_difference: ['larger than the others, %', 0]
    p_value: p
    stands_out: stands out

changed-labels:
  caption: Held-out {samples} whose labels have changed since they were first scored
  columns:
    sample_id: '{sample}'
    change:
    measure:
    first_score: [at first, 2]
    score: [today, 2]

training-fit:
  caption: Fit of each structure on training {samples}
  columns:
    structure:
    experiment: model
    num_samples: 'training {samples}'
    fit: [fit, 2]
    lowest: [fit of the poorest run, 2]

summary:
  caption: All measures against all references
  columns:
    experiment: model
    measure:
    reference: compared with
    value low high: value (95 % CI)
    median:
    subset: '{samples}'
    num_samples:
    num_patients:
    num_penalized: with an empty mask

table-1:
  caption: Table 1
  meanings_from: table_one
  columns:
    part:
    characteristic:
    level:
    num_patients:
    num_series:
    num_samples:
    share: [share, 2]
    median lower_quartile upper_quartile: median (quartiles)
    minimum: smallest
    maximum: largest

times:
  caption: Time and memory by rule
  columns:
    rule:
    num_jobs:
    total_s: ['all jobs, s', 1]
    longest_s: ['longest job, s', 1]
    max_rss_mb: ['peak memory, MB', 0]

versions:
  caption: Versions
  columns:
    package:
    version:

volumes:
  caption: Volumes on the grid
  columns:
    subject: masks of
    size: diameter
    num_masks:
    bias: ['bias of the sum, %', 2]
    mean_bias: ['mean bias, %', 2]
    absolute: ['mean absolute error, %', 2]

worst:
  caption: Worst results of {model}
  meanings_from: sample_results
  columns:
    sample_id: '{sample}'
    structure:
    patient_id:
    is_failure: missed
    consensus_dice: Dice with the consensus
    difference: model − {reader}
    pair_dice: Dice between readers
    diameter_mm: ['diameter, {length}', 1]

wrong:
  caption: Wrong predictions of {model}
  columns:
    sample_id:
    'true': true class
    answer: predicted class
    confidence: [probability, 2]
