# Targets and rules; see workflow/rules, in order of data flow.
from snakemake.utils import min_version

min_version("9.27")


configfile: "config/config.yaml"


include: "workflow/rules/common.smk"
include: "workflow/rules/annotations.smk"
include: "workflow/rules/cohort.smk"
include: "workflow/rules/readers.smk"
include: "workflow/rules/list.smk"
include: "workflow/rules/download.smk"
include: "workflow/rules/series.smk"
include: "workflow/rules/samples.smk"
include: "workflow/rules/models.smk"
include: "workflow/rules/networks.smk"
include: "workflow/rules/evaluation.smk"
include: "workflow/rules/explanations.smk"
include: "workflow/rules/handover.smk"
include: "workflow/rules/report.smk"


complete_rules(workflow, whole_path("<results>"))


onstart:
    start_run(workflow, config)


onsuccess:
    remove_leftovers()


rule all:
    default_target: True
    input:
        "<results>/write_report",
        FINAL_MODELS,
        branch(NEEDED and FINAL_MODELS, "<results>/write_reader"),


rule samples:
    input:
        SHARD_FILES,
        COHORT.get("scanners", []),


rule reproduce_papers:
    input:
        "<results>/compare_papers/reproduced.csv",
        "<results>/write_report",


wildcard_constraints:
    shard=r"shard\d{2,4}",
    dataset=r"[a-z0-9_]+",
    # A name, optionally followed by a sweep's values.
    experiment=r"[a-z0-9_]+(~[a-z0-9_]+=[A-Za-z0-9.+_-]+)*",
    fold=r"\d+",
    seed=r"\d+",
