# All rules of the study `STUDY`, in the order in which the data pass through them.
from quorum.core.extensions import extension_files


pathvars:
    results=STUDY.config.pathvars.results,
    logs=STUDY.config.pathvars.logs,
    benchmarks=STUDY.config.pathvars.benchmarks,


# With `--sdm conda apptainer`, the rules' conda environment is built inside this image.
container: "docker://condaforge/miniforge3:25.3.1-0"


include: "common.smk"
include: "annotations.smk"
include: "selection.smk"
include: "readers.smk"
include: "splits.smk"
include: "download.smk"
include: "series.smk"
include: "samples.smk"
include: "models.smk"
include: "nnunet.smk"
include: "evaluation.smk"
include: "explanations.smk"
include: "cards.smk"
include: "papers.smk"
include: "worklist.smk"
include: "comparison.smk"


for extension_rules in extension_files("rules.smk"):

    include: str(extension_rules)


include: "report.smk"


wildcard_constraints:
    shard=r"shard\d{2,4}",
    digest=r"[0-9a-f]{16}",
    dataset=r"[a-z0-9_]+",
    paper=r"\w+",
    experiment=EXPERIMENT_NAME,
    fold=r"\d+",
    seed=r"\d+",
