# The targets. workflow/rules/study.smk lists the rules.
import copy
import sys
from pathlib import Path

from snakemake.utils import min_version

min_version("9.27")

# A clone needs no installation: the package `quorum` is next to the scripts.
PROJECT = Path(workflow.snakefile).parent
sys.path.insert(0, str(PROJECT / "scripts"))

from quorum.jobs.hooks import finish_run, load_study, start_run

# Until the defaults are loaded, `config` holds only what the user gave for this run.
OVERRIDES = copy.deepcopy(config)


configfile: str(PROJECT / "config" / "config.yaml")


STUDY = load_study(config, OVERRIDES)

# The study that a paper names adds its rules, with the paper's name as in `luna16_train_model`.
for paper_name, paper_study in STUDY.paper_studies.ready.items():
    rule_prefix = f"{paper_name}_"

    module:
        name: rule_prefix
        snakefile:
            "workflow/rules/paper_study.smk"
        config:
            paper_study.as_module_config()

    use rule * from rule_prefix exclude reproduce_papers as rule_prefix*


include: "workflow/rules/study.smk"


onstart:
    start_run(workflow, STUDY)


onsuccess:
    for line in finish_run(STUDY):
        logger.info(line)


rule all:
    """Train, evaluate and report the study's experiments; or read its scans, or compare its masks."""
    default_target: True
    input:
        branch(
            CONFIG.list_scans.has_scans,
            "<results>/write_worklist/page",
            branch(
                CONFIG.list_masks.has_masks, "<results>/write_comparison", "<results>/write_report"
            ),
        ),
        FINAL_MODELS,
        branch(STUDY.needed and FINAL_MODELS, "<results>/export_pretrained"),


rule samples:
    """Only make the samples, for use in your own code."""
    input:
        SHARD_FILES,
        rules.require_samples.output.dropped,
        COHORT_TABLES.get("scanners", []),
