# All rules of the study `STUDY`, in the order in which the data pass through them.
from quorum.core.extensions import extension_files


# With `--sdm conda apptainer`, the rules' conda environment is built inside this image.
container: "docker://condaforge/miniforge3:25.3.1-0"


include: "common.smk"
# The pipeline's stages. The last one, the report, follows the extensions, which add to it.
include: "filter.smk"
include: "download.smk"
include: "samples.smk"
include: "train.smk"
include: "evaluate.smk"
# Apart from the pipeline: comparing readers' masks.
include: "compare.smk"


for extension_rules in extension_files("rules.smk"):

    include: str(extension_rules)


include: "report.smk"


wildcard_constraints:
    shard=r"shard\d{2,4}",
    dataset=r"[a-z0-9_]+",
    paper=r"\w+",
    experiment=EXPERIMENT_NAME,
    fold=r"\d+",
    seed=r"\d+",
