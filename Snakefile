# From LIDC-IDRI's CTs and four radiologists' contours to a fifth reader. The stages, and their rules:
#
#   1. filter     read_annotations, group_annotations, select_nodules
#                 Keeps the 897 nodules that all four readers marked; it needs no image.
#   2. download   download_images, check_images
#                 The CT series that have a selected nodule, in batches.
#   3. samples    make_samples, build_consensus, check_samples, check_masks
#                 Resamples each nodule and its readers' masks to 1 mm, cuts a cube, and writes it to
#                 an HDF5 shard. Then builds each shard's consensus masks.
#   4. train      split_patients, plan_experiment, train_model
#   5. evaluate   predict_samples, score_segmentations, compare_experiments, judge_fifth_reader
#   6. report     write_report
#
# A stage's rules are in workflow/rules/<stage>.smk, and a rule's code in scripts/<stage>/<rule>.py.
# The top of workflow/rules/common.smk explains the params that all rules have.
#
# By default, the rule simulate_images makes the scans. To download the real ones, add
# `--configfile config/studies/lidc.yaml`.
# Other images, such as your own, go through the same rules from make_samples on.
import sys
from pathlib import Path

from snakemake.utils import min_version

min_version("9.22")
if sys.version_info < (3, 14):
    sys.exit("error: Quorum needs Python 3.14; to fix it, install Snakemake in such an environment")

# A clone needs no installation: the package `quorum` is next to the scripts.
sys.path.insert(0, str(Path(workflow.snakefile).with_name("scripts")))


include: "workflow/rules/topics/deployment.smk"


from quorum.core.extensions import extension_files
from quorum.jobs.hooks import (
    finish_run,
    load_study,
    prepare_jobs,
    request_gpus_per_node,
    start_run,
    study_warnings,
)

# The settings are in config/config.yaml, unless `--configfile` names another study. The directive
# `configfile:` isn't used, because it would merge that file into every study.
STUDY = load_study(workflow, config)
prepare_jobs(workflow, STUDY)
for warning in study_warnings(workflow, STUDY):
    logger.warning(warning)


# With `--sdm conda apptainer`, the rules' conda environment is built inside this image.
container: "docker://condaforge/miniforge3:25.3.1-0"


include: "workflow/rules/common.smk"
include: "workflow/rules/filter.smk"
include: "workflow/rules/download.smk"
include: "workflow/rules/samples.smk"
include: "workflow/rules/train.smk"
include: "workflow/rules/evaluate.smk"
# Topics that only some studies need.
include: "workflow/rules/topics/collections.smk"
include: "workflow/rules/topics/external_models.smk"
include: "workflow/rules/topics/heat_maps.smk"
include: "workflow/rules/topics/label_checks.smk"
include: "workflow/rules/topics/linear_probes.smk"
include: "workflow/rules/topics/local_images.smk"
include: "workflow/rules/topics/nnunet.smk"
include: "workflow/rules/topics/other_tasks.smk"
include: "workflow/rules/topics/paper_studies.smk"
include: "workflow/rules/topics/papers.smk"
include: "workflow/rules/topics/pretrained_weights.smk"
include: "workflow/rules/topics/published_files.smk"
include: "workflow/rules/topics/ranking.smk"
include: "workflow/rules/topics/rounds.smk"
include: "workflow/rules/topics/whole_images.smk"
include: "workflow/rules/topics/xml_annotations.smk"


for extension_rules in extension_files("rules.smk"):

    include: str(extension_rules)


# The last stage follows the extensions, which add to it.
include: "workflow/rules/report.smk"


request_gpus_per_node(workflow)


onstart:
    start_run(workflow, STUDY)


onsuccess:
    for line in finish_run(workflow, STUDY):
        logger.info(line)


rule all:
    """Train, evaluate and report the study's experiments."""
    default_target: True
    input:
        rules.write_report.output.report,
        # Without a held-out fold there is no score, so the predicted masks are shown.
        branch(RUNS.previewed_models() and not CONFIG.run_folds, rules.preview_masks.output.preview),
        FINAL_MODELS,
        EXTENSION_TARGETS,


rule samples:
    """Only make the samples and their consensus."""
    input:
        SHARD_FILES,
        CONSENSUS_FILES,
        rules.require_samples.output.dropped,
        COHORT_TABLES.get("scanners", []),


rule folds:
    """Make the samples and split their patients, for `quorum.SampleDataset` in your own code."""
    input:
        rules.samples.input,
        rules.split_patients.output.splits,
        expand("<results>/plan_experiment/{experiment}.yaml", experiment=EXPERIMENTS),
