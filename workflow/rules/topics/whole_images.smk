# Studies of whole images, such as your own, instead of cubes around nodules.


rule require_samples:
    """Check that there are samples, and that resampling has preserved their content."""
    input:
        description=rules.list_samples.output.description,
        structure_agreement=DATA.all_shards(
            "<results>/make_samples/{shard}.structure_agreement.csv"
        ),
        samples=DATA.all_shards("<results>/make_samples/{shard}.samples.csv"),
        dropped=[
            rules.list_samples.output.dropped,
            *DATA.all_shards("<results>/make_samples/{shard}.dropped.csv"),
        ],
    output:
        dropped="<results>/require_samples/dropped.csv",
    log:
        "<logs>/require_samples/require_samples.log",
    benchmark:
        "<benchmarks>/require_samples/require_samples.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("require_samples"),
    shell:
        "python {params.scripts:q}/samples/require_samples.py {params.files} > {log:q} 2>&1"


rule measure_fit:
    """Measure how well a segmenter of whole images fits a few of its own training cases."""
    input:
        model=rules.train_model.output.model,
        splits=rules.split_patients.output.splits,
        shards=SHARD_FILES,
        consensus_files=CONSENSUS_FILES,
    output:
        fit="<results>/measure_fit/{experiment}/fold{fold}_seed{seed}.csv",
        predictions="<results>/measure_fit/{experiment}/fold{fold}_seed{seed}.h5",
    log:
        "<logs>/measure_fit/{experiment}/fold{fold}_seed{seed}.log",
    benchmark:
        "<benchmarks>/measure_fit/{experiment}/fold{fold}_seed{seed}.tsv"
    conda:
        "../../../envs/quorum.yaml"
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        mem_mb=RESOURCES.for_prediction(3000),
        runtime=SITE.runtime(60),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("measure_fit"),
        plugins=RUNS.plugins_code,
        python=python,
    shell:
        "{params.python} {params.scripts:q}/evaluate/measure_fit.py {params.files}"
        " --threads {threads} > {log:q} 2>&1"


rule preview_masks:
    """Show the masks of a model without a score on a few unlabelled images."""
    input:
        models=RUNS.previewed_models(),
        statement="<results>/list_samples/statement.json",
    output:
        preview=directory("<results>/preview_masks"),
    log:
        "<logs>/preview_masks/preview_masks.log",
    benchmark:
        "<benchmarks>/preview_masks/preview_masks.tsv"
    conda:
        "../../../envs/quorum.yaml"
    threads: 2
    resources:
        **ON_GPU,
        mem_mb=RESOURCES.for_samples(3000, bytes_per_vox=30),
        runtime=SITE.runtime(60),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("preview_masks"),
        python=python,
        settings=as_flags(source=SOURCE),
    shell:
        "{params.python} {params.scripts:q}/evaluate/preview_masks.py {params.files}"
        " --threads {threads} {params.settings} > {log:q} 2>&1"
