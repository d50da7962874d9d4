rule measure_radiomics:
    """Measure radiomic features of a shard's nodules, in the masks of two readers."""
    input:
        rules.accept_samples.output.accepted,
        shard="<results>/make_samples/{shard}.h5",
    output:
        features="<results>/measure_radiomics/{shard}.parquet",
    log:
        "<logs>/measure_radiomics/{shard}.log",
    benchmark:
        "<benchmarks>/measure_radiomics/{shard}.tsv"
    conda:
        "../../../envs/quorum.yaml"
    resources:
        mem_mb=per_attempt(2000),
        runtime=SITE.runtime(120),
    params:
        scripts=scripts_beside(workflow.snakefile),
        files=file_flags,
        code=step_code("measure_radiomics"),
    shell:
        "python {params.scripts:q}/measure_radiomics.py {params.files} > {log:q} 2>&1"


rule score_radiomics:
    """Predict the ratings from radiomic features on which the readers' contours agree."""
    input:
        features=DATA.all_shards("<results>/measure_radiomics/{shard}.parquet"),
        shards=SHARD_FILES,
        splits=rules.split_patients.output.splits,
    output:
        tables=directory("<results>/score_radiomics"),
    log:
        "<logs>/score_radiomics/score_radiomics.log",
    benchmark:
        "<benchmarks>/score_radiomics/score_radiomics.tsv"
    conda:
        "../../../envs/quorum.yaml"
    resources:
        mem_mb=per_attempt(2000),
        runtime=SITE.runtime(20),
    params:
        scripts=scripts_beside(workflow.snakefile),
        files=file_flags,
        code=step_code("score_radiomics"),
        settings=as_flags(CONFIG.compare_experiments),
    shell:
        "python {params.scripts:q}/score_radiomics.py {params.files} {params.settings}"
        " > {log:q} 2>&1"


if "radiomics" in CONFIG.write_report.extras:
    REPORT_TABLES.append(rules.score_radiomics.output.tables)
