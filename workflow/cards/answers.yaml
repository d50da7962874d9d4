# Any study's answers to the items of the checklists; see quorum.results.report.answers.AnswerTemplate.
# The methods and the cards quote them. answers_lidc.yaml replaces some for LIDC-IDRI's nodules.

technology:
  section: answer
  text: >-
    {{ 'Deep learning' if network else 'Baselines without a network' }};
    {{ facts.tasks|join(', ') }}.

summary:
  gap: write the abstract

background:
  gap: state the clinical problem, and the intended use of the model

aims:
  gap: state the aims and hypotheses

inequalities:
  gap: name known health inequalities

design:
  gap: state whether the study was prospective or retrospective

goal:
  section: answer
  text: Model development, with internal testing.

sources:
  section: data
  text: >-
    We used {{ facts.counts }}{% if facts.citation %}, from {{ facts.source_title }}{% endif %}.
    {% if not facts.citation %}{{ gap('name the centres and the period') }}{% endif %}

dates:
  gap: state when the images were acquired

setting:
  gap: describe the centres

criteria:
  gap: state the criteria for inclusion and exclusion

treatments:
  gap: state any relevant treatments

preprocessing:
  section: samples
  text: >-
    {% if facts.citation and not facts.is_lidc %}
    The data were prepared by Quorum's data set `{{ study.source.kind }}`.
    {% endif %}
    {% if not samples.is_whole %}
    Each {{ terms.sample }} was resampled to a cube of {{ samples.shape_vox|shape }} voxels of
    {{ facts.spacing }} (z, y, x); masks keep their volume.
    {% elif 'target_image' in samples.arrays %}
    Images and their targets kept their own voxels.
    {% elif terms.length == 'mm' %}
    Images were resampled to a spacing of {{ facts.spacing }}.
    {% elif samples.spacing_zyx_mm == (1, 1, 1) %}
    Lengths are in pixels.
    {% else %}
    Images were resampled to a spacing of {{ facts.spacing }}. Lengths are in pixels.
    {% endif %}
    {% for channel in samples.legend.channels %}{{ channel|scaling }} {% endfor %}
    {% if network %}
    {{ network.settings|windows(samples.channels) }}
    {% endif %}

subsets:
  section: training
  text: >-
    {% for experiment in facts.networks %}
    {{ experiment.title }}: crops of {{ experiment.settings|crops }}.
    {% endfor %}

anonymous:
  gap: state how the images were de-identified

missing:
  section: data
  text: >-
    {% for reason, count in facts.exclusions.items() %}
    We excluded {{ count|counted(terms.sample) }} ({{ reason }}).
    {% else %}
    No {{ terms.sample }} had to be excluded.
    {% endfor %}
    {% if facts.segmentations %}Voxels without data were not scored.{% endif %}

acquisition:
  gap: describe the devices and the acquisition protocol

reference:
  section: samples
  text: >-
    {% if terms.object_kind %}
    {{ 'Up to %d readers' % facts.max_readers if facts.max_readers > 1 else 'One reader' }} marked
    {{ facts.structures }} one by one, with {{ 'boxes' if terms.object_kind == 'boxes' else 'masks' }}.
    {% if facts.max_readers > 1 %}
    Their objects were matched one to one. Those that at least half of an image's readers marked were
    the reference standard, each with
    {{ 'the median of its boxes' if terms.object_kind == 'boxes' else "the majority's outline, or the shape-based average of two" }}.
    {% endif %}
    {% elif facts.segmentations and facts.max_readers > 1 %}
    Up to {{ facts.max_readers }} {{ terms.reader }}s segmented
    {{ facts.structures ~ " in" if samples.is_whole }} each
    {{ terms.sample }}. The reference standard was their consensus `{{ study.consensus }}`, made by
    {{ consensus.title }}{{ ' (%s)' % consensus.source if consensus.source }}. {{ consensus.definition }}
    {% if samples.structures|length > 1 and samples.has_exclusive_labels %}
    A voxel whose label was disputed got the label with the most votes or, in a tie, the label of the nearest undisputed voxel.
    {% endif %}
    {% for each in facts.networks if each.target_note %}
    The model {{ each.title }} {{ each.target_note }}.
    {% endfor %}
    {% elif facts.segmentations %}
    The reference standard was one mask of {{ facts.structures }} per {{ terms.sample }}.
    {% endif %}
    {% if facts.review %}
    The labels were reviewed, with this outcome: {{ facts.review }}.
    {{ gap("say who reviewed them, and whether they saw a model's predictions") }}
    {% endif %}
    {% if facts.classes %}The classes were {{ facts.classes|join(', ') }}.{% endif %}
    {% if facts.classes or not facts.segmentations %}
    {{ gap('state how the labels were established') }}
    {% endif %}

rationale:
  gap: justify the reference standard

annotators:
  gap: describe the annotators, their instructions and tools, and what they were blinded to

test_annotation:
  gap: state whether all parts of the split were annotated alike

variability:
  section: samples
  text: >-
    {% if facts.readers_dice is not none %}
    On all {{ terms.samples }}, at their own resolution, one {{ terms.reader }} and the majority of
    the others agreed with a mean Dice of {{ facts.readers_dice|number }}.
    {% else %}
    {{ gap('state what is known of the variability between and within annotators') }}
    {% endif %}

partitions:
  section: splits
  text: >-
    {{ 'The published split was kept for the cases that it covers.' if facts.has_published_split }}
    The {{ terms.patients }} were divided into
    {% for part in facts.parts %}
    {{ part.name|part }} ({{ part.counts }}){{ '.' if loop.last else ',' }}
    {% endfor %}

disjoint:
  section: splits
  text: >-
    No {{ terms.patient }} was in two parts.
    {% if not facts.citation and samples.patient_id|unique|list|length == samples|length %}
    {{ gap('each %s counted as one patient; confirm that no patient has several' % terms.sample) }}
    {% endif %}

sample_size:
  gap: state how the number of cases was chosen

model:
  section: training
  text: >-
    {% for experiment in facts.experiments %}
    {{ 'Network' if experiment.is_network else 'Baseline' }}: {{ experiment.model_label }} (experiment {{ experiment.name }}).
    {% endfor %}

software:
  section: provenance
  text: >-
    {{ facts.versions.items()|map('join', ' ')|join(', ') }}.

initialization:
  section: training
  text: >-
    {% for experiment in facts.main_networks %}{{ experiment.title }}: {{ experiment.settings|start }}. {% endfor %}
    Seeds: {{ facts.seeds|join(', ') }}.

training:
  section: training
  text: >-
    {% for experiment in facts.main_networks %}{{ experiment.title }}: {{ experiment.settings|training }} {% endfor %}

selection:
  section: training
  text: >-
    {% for experiment in facts.main_networks %}{{ experiment.title }}: {{ experiment.settings|choice }} {% endfor %}

ensemble:
  section: answer
  text: >-
    {% if not facts.is_test_set_open %}
    Each run predicted its own held-out fold.
    {{ 'The test set was not used.' if facts.has_test_set }}
    {% else %}
    The test set was predicted after the analysis plan was frozen.
    {% if facts.segmentations %}
    On the test set, the runs of a segmentation model were averaged. The model's main score is that of the held-out
    folds.
    {% endif %}
    {% endif %}

metrics:
  section: answer
  text: >-
    {% if facts.results %}
    Main measures: {{ facts.results|map(attribute='result.measure')|join('; ') }}.
    {% endif %}
    {% if facts.object_rules %}
    {{ facts.object_rules }}
    {% elif facts.segmentations %}
    Masks were compared by Dice, IoU, the 95th percentile of surface distances (HD95, the larger
    direction), their pooled mean (ASSD), surface Dice and volume error, on the grid of
    {{ 'the original masks' if facts.samples.is_whole else 'training' }}.
    If one of two masks was empty, their Dice was 0, and their distance was set to the image's diagonal.
    If both were empty, they had no Dice.
    As in MONAI, the image's border counted as a mask's surface, but the edge of a region without
    data or labels did not.
    {% endif %}

statistics:
  section: answer
  text: >-
    95 % intervals are based on up to {{ study.compare_experiments.bootstrap_resamples|number }}
    bootstrap resamples of {{ terms.patients }}. With fewer than {{ min_patients }}, there is no
    interval.
    {% if terms.object_kind %}
    The intervals of the {{ 'average precisions and the FROC score' if terms.object_kind == 'boxes' else 'panoptic quality and F1' }}
    are beta intervals with the variance of 200 such resamples.
    {% elif 'summary' in facts.tables %}
    The intervals of the segmentations' mean scores are studentised. A failure is a mask with an IoU below 0.1.
    We give the number of {{ terms.patients }} with one, and the exact one-sided 95 % upper limit of their share.
    {% endif %}
    {% if 'classifier_summary' in facts.tables %}
    Proportions have Clopper-Pearson intervals, extended to clustered images. The AUROC counts pairs
    within a fold, and its interval is a beta approximation to that of Benavoli et al. (2015).
    {% endif %}
    {% if facts.fifth_reader_result %}
    The fifth-reader test has the intervals of its analysis plan. Its null hypothesis, that the model
    is worse than a reader by at least the margin, was tested at a one-sided alpha of 0.025.
    {{ 'The default margins were chosen for lung nodules.' if not facts.is_lidc }}
    {% endif %}
    {% if facts.correction %}
    Segmentations were compared with paired tests, clustered by {{ terms.patient }} and
    corrected for multiple tests ({{ facts.correction|sentence }}). {{ facts.test_scope }}
    {% if 'patients_and_seeds' in facts.paired_tests or 'patients_folds_and_seeds' in facts.paired_tests %}
    With several seeds, t intervals over {{ terms.patients }} and over seeds were combined by the method of
    variance estimates recovery.
    {% endif %}
    {% if 'patients_and_folds' in facts.paired_tests or 'patients_folds_and_seeds' in facts.paired_tests %}
    A difference had to be significant in a t test over the folds as well as over {{ terms.patients }}.
    {% endif %}
    {{ 'Trained models were compared by permutation tests.' if 'patient_sign_flip' in facts.paired_tests }}
    {% endif %}

robustness:
  gap: describe any sensitivity analysis

explainability:
  section: explanations
  text: >-
    {% if facts.is_explained %}Heat maps were compared with those of randomised weights.{% endif %}

internal:
  section: answer
  text: >-
    Of {{ study.split_patients.num_folds }} folds, {{ facts.folds|length }}
    {{ 'was held out' if facts.folds|length == 1 else 'were held out in turn' }}, with
    {{ facts.seeds|length|counted('seed') }}.
    {% for experiment in facts.experiments if experiment.folds != facts.folds %}
    For {{ experiment.title }}, all folds were held out in turn.
    {% endfor %}

external:
  gap: report a test on data of another centre, or state why there is none

registration:
  gap: give the registration of the study, if any

flow:
  section: data
  text: We included {{ facts.counts }}, and excluded {{ facts.exclusions.values()|sum }}.

demographics:
  gap: give age, sex and clinical characteristics for each part of the split

performance:
  section: answer
  text: >-
    {% for answer in facts.results %}
    {{ answer.table.caption }}{{ ', on %s' % answer.counts if answer.counts }}:
    {% for row in answer.table.rows %}
    {{ row.name }} {{ row|mean }}{{ '.' if loop.last else ';' }}
    {% endfor %}
    {% endfor %}
    {{ facts.fifth_reader_result }}

precision:
  section: classification
  text: >-
    {% if 'classifier_summary' in facts.tables %}
    The report has the measures of each class, the confusion matrix and the calibration.
    {% endif %}

failures:
  section: failures
  text: >-
    {% for answer in facts.results if answer.result.failures %}
    {{ terms.title_of(answer.result.experiment) }}: {{ answer.result.failures }}
    {% endfor %}
  gap: describe the kinds of errors

limitations:
  section: answer
  text: >-
    Testing was internal, on held-out {{ terms.patients }} of the same data set.
    {{ 'The training had the small budget of a laptop.' if study.train_model.has_laptop_budget }}
    {{ facts.data_label.caveat }}
  gap: add the limitations of the data and the reference standard

implications:
  gap: state the implications for practice

protocol:
  section: provenance
  text: The report has the configuration, and digests of data and code.

availability:
  section: provenance
  text: Quorum is available under Apache-2.0.
  gap: state where the data and the models are available

funding:
  gap: name the funders and their role

conflicts:
  gap: declare any conflicts of interest

ethics:
  gap: state the ethical approval, and consent or its waiver

involvement:
  gap: state whether patients or the public were involved

predictors:
  section: samples
  text: >-
    {% for experiment in facts.experiments %}
    {{ experiment.title }}: {{ ([experiment.settings.inputs] + experiment.settings.clinical|list)|join(', ') }}.
    {% endfor %}

predictor_assessors:
  gap: state who acquired and selected the images

heterogeneity:
  gap: report differences between centres or other groups

updating:
  gap: state whether a model was updated after its evaluation

imbalance:
  section: training
  text: >-
    {% for experiment in facts.main_networks if experiment in facts.segmentations %}
    The loss of {{ experiment.title }} is {{ experiment.settings|losses }}.
    {% endfor %}

fairness:
  gap: state how fairness was addressed

output:
  section: samples
  text: >-
    {% if terms.object_kind %}
    The model outputs objects, each with a class and a confidence. To keep touching objects apart,
    the network learned the inner and the outer part of each
    {{ "box's inscribed ellipse" if terms.object_kind == 'boxes' else 'object' }} as two labels,
    and a watershed grew the inner parts, unless connected components did as well on training or
    validation samples.
    {{ "Each object's bounding box was reported." if terms.object_kind == 'boxes' }}
    {% elif facts.segmentations %}
    A probability for each voxel. The mask consists of the voxels whose probability reaches a threshold.
    {% endif %}
    {{ 'A probability for each class.' if 'classifier_summary' in facts.tables }}

differences:
  section: splits
  text: Training and evaluation data come from one data set.

specification:
  section: provenance
  text: Each run's record.json holds all settings, and its model.pt the weights.

quality:
  section: data
  text: Images are checked before use, and excluded with a reason.

interaction:
  gap: state what users have to do, and what expertise they need

next_steps:
  gap: name the next steps

meta:
  gap: state whether any input was made by another model

parameters:
  section: training
  text: >-
    {% for experiment in facts.experiments %}
    {{ experiment.title }}: {{ experiment.num_parameters|counted('parameter') }}.
    {% endfor %}

regularization:
  section: training
  text: >-
    {% for text, titles in facts.networks|by_regularization(samples.image_unit)|items %}
    Augmentation and regularisation of {{ titles|join(', ') }}: {{ text }}.
    {% endfor %}

execution:
  section: provenance
  text: >-
    {% for experiment in facts.experiments %}
    {{ experiment.title }}: {{ experiment.records|sum('total_duration_s')|number(0) }} s of training on
    {{ experiment.records[0].hardware.gpu or experiment.records[0].hardware.processor }}.
    {% endfor %}

evaluation_files:
  section: answer
  text: All tables can be downloaded from the report.
