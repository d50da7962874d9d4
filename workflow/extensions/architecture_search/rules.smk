from quorum_architecture_search.settings import SearchSkipsConfig

with one_line_errors():
    SEARCH_SKIPS = SearchSkipsConfig.parse(
        CONFIG.extensions.get("search_skips", {}), origin="extensions.search_skips"
    )


rule search_skips:
    """Search BiX-Net's skip connections on the training folds, and write them as an experiment."""
    input:
        rules.accept_samples.output.accepted,
        experiment="<results>/plan_experiment/bixnas.yaml",
        splits=rules.split_patients.output.splits,
        shards=SHARD_FILES,
        consensus_files=CONSENSUS_FILES,
    output:
        architecture="<results>/search_skips/fold{fold}_seed{seed}.yaml",
        tried="<results>/search_skips/fold{fold}_seed{seed}.csv",
    log:
        "<logs>/search_skips/fold{fold}_seed{seed}.log",
    benchmark:
        "<benchmarks>/search_skips/fold{fold}_seed{seed}.tsv"
    conda:
        "../../../envs/quorum.yaml"
    threads: 2
    resources:
        **ON_GPU,
        mem_mb=per_attempt(3000),
        runtime=SITE.runtime(240),
    params:
        scripts=scripts_beside(workflow.snakefile),
        files=file_flags,
        code=step_code("search_skips"),
        python=python,
        settings=as_flags(SEARCH_SKIPS, num_folds=CONFIG.split_patients.num_folds),
    shell:
        "{params.python} {params.scripts:q}/search_skips.py {params.files} --fold {wildcards.fold}"
        " --seed {wildcards.seed} --threads {threads} {params.settings} > {log:q} 2>&1"
