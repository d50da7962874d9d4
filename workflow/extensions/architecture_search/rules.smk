from quorum_architecture_search.settings import SearchSkipsConfig

with one_line_errors():
    SEARCH_SKIPS = SearchSkipsConfig.parse(
        CONFIG.extensions.get("search_skips", {}), origin="extensions.search_skips"
    )


rule search_skips:
    """Search BiX-Net's skip connections on the training folds, and write them as an experiment."""
    input:
        DATA.samples_digest,
        DATA.ancient_if_digested("<results>/accept_samples/accepted.csv"),
        experiment="<results>/plan_experiment/bixnas.yaml",
        splits=DATA.ancient_if_digested("<results>/split_patients/splits.csv"),
        shards=DATA.ancient_if_digested(SHARD_FILES),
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
        script=script("search_skips", Path(workflow.snakefile).parent),
        code=step_code("search_skips"),
        python=python,
        flags=as_flags(SEARCH_SKIPS, num_folds=CONFIG.split_patients.num_folds),
    shell:
        "{params.python} {params.script:q}"
        " --experiment {input.experiment:q}"
        " --splits {input.splits:q}"
        " --shards {input.shards:q}"
        " --out-architecture {output.architecture:q}"
        " --out-tried {output.tried:q}"
        " --fold {wildcards.fold}"
        " --seed {wildcards.seed}"
        " --threads {threads}"
        " {params.flags}"
        " > {log:q} 2>&1"
