# nnU-Net as a baseline, in an environment of its own.
from quorum.config.nnunet import NNUNET_VARIANTS


rule train_nnunet:
    """Train nnU-Net on the same samples and folds, with a stated, small budget."""
    input:
        rules.accept_samples.output.accepted,
        branch(RUNS.is_native, DATA.all_shards(IMAGE_FOLDER)),
        splits=rules.split_patients.output.splits,
        duplicates=rules.check_samples.output.duplicates,
        shards=SHARD_FILES,
        consensus_files=CONSENSUS_FILES,
        nodules=branch(RUNS.is_native, rules.select_nodules.output.nodules),
        slices=branch(RUNS.is_native, DATA.all_shards("<results>/check_images/{shard}.parquet")),
        contours=branch(RUNS.is_native, rules.read_annotations.output.contours),
    output:
        predictions="<results>/train_nnunet/{nnunet}/fold{fold}_seed{seed}.h5",
        record="<results>/train_nnunet/{nnunet}/fold{fold}_seed{seed}.json",
    log:
        "<logs>/train_nnunet/{nnunet}/fold{fold}_seed{seed}.log",
    benchmark:
        "<benchmarks>/train_nnunet/{nnunet}/fold{fold}_seed{seed}.tsv"
    wildcard_constraints:
        nnunet="|".join(NNUNET_VARIANTS),
    conda:
        "../../../envs/quorum.yaml"
    threads: 2
    resources:
        **ON_GPU,
        mem_mb=per_attempt(8000),
        runtime=SITE.runtime(1440),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("train_nnunet", "quorum.learning.baselines.nnunet_job"),
        python=python,
        folder=resolve("<results>/.checkpoints/{nnunet}/fold{fold}_seed{seed}"),
        store=SAVED_MODELS,
        settings=RUNS.nnunet_flags,
    shell:
        "{params.python} {params.scripts:q}/train/train_nnunet.py {params.files}"
        " --folder {params.folder:q} --experiment {wildcards.nnunet} --fold {wildcards.fold}"
        " --threads {threads} --saved-models {params.store:q} {params.settings}"
        " > {log:q} 2>&1"
