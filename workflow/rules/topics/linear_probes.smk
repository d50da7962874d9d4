# Classifiers that are fitted to a pretrained encoder's frozen features.


rule extract_features:
    """Compute each sample's frozen features, which all folds of a linear probe share."""
    input:
        rules.accept_samples.output.accepted,
        experiment=rules.plan_experiment.output.experiment,
        start=RUNS.starting_model,
        shards=SHARD_FILES,
    output:
        features="<results>/extract_features/{experiment}.h5",
    log:
        "<logs>/extract_features/{experiment}.log",
    benchmark:
        "<benchmarks>/extract_features/{experiment}.tsv"
    conda:
        "../../../envs/quorum.yaml"
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        # Measured: 0.7 GB and 2 minutes of CPU for 543 2D images.
        mem_mb=RESOURCES.for_samples(3000, bytes_per_vox=15, feature_copies=8),
        runtime=SITE.runtime(240, RESOURCES.minutes(ms_per_image=100)),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("extract_features"),
        weights=RUNS.local_weights_digest,
        python=python,
    shell:
        "{params.python} {params.scripts:q}/train/extract_features.py {params.files}"
        " --threads {threads} > {log:q} 2>&1"


use rule train_model as fit_linear_probe with:
    log:
        "<logs>/fit_linear_probe/{experiment}/fold{fold}_seed{seed}.log",
    benchmark:
        "<benchmarks>/fit_linear_probe/{experiment}/fold{fold}_seed{seed}.tsv"
    wildcard_constraints:
        experiment=one_of(RUNS.linear_probes),
    conda:
        "../../../envs/quorum.yaml"
    threads: 1
    resources:
        mem_mb=RESOURCES.for_samples(3500, kb_per_image=20, feature_copies=4),
        runtime=SITE.runtime(60, RESOURCES.minutes(ms_per_image=30)),


ruleorder: fit_linear_probe > train_model
