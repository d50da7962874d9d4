# All rules of the study `STUDY`, in the order in which the data pass through them.
from quorum.core.extensions import extension_files


pathvars:
    results=STUDY.config.pathvars.results,
    logs=STUDY.config.pathvars.logs,
    benchmarks=STUDY.config.pathvars.benchmarks,


# With `--sdm conda apptainer`, the rules' conda environment is built inside this image.
container: "docker://condaforge/miniforge3:25.3.1-0"


include: "common.smk"
# Training: from images and readers' marks to evaluated models.
include: "training/annotations.smk"
include: "training/selection.smk"
include: "training/readers.smk"
include: "training/splits.smk"
include: "training/download.smk"
include: "training/series.smk"
include: "training/samples.smk"
include: "training/models.smk"
include: "training/nnunet.smk"
include: "training/evaluation.smk"
include: "training/explanations.smk"
include: "training/cards.smk"
include: "training/papers.smk"
# Reading: the pretrained models read a cohort's chest CTs.
include: "reading/worklist.smk"
# Comparing: how well readers' masks agree, and any model's with theirs.
include: "comparing/comparison.smk"


for extension_rules in extension_files("rules.smk"):

    include: str(extension_rules)


include: "training/report.smk"


wildcard_constraints:
    shard=r"shard\d{2,4}",
    digest=r"[0-9a-f]{16}",
    dataset=r"[a-z0-9_]+",
    paper=r"\w+",
    experiment=EXPERIMENT_NAME,
    fold=r"\d+",
    seed=r"\d+",
