# Which of the test set's cases to review first.


rule score_ranking:
    """Measure on the test set whether the runs' disagreement points to poor results."""
    input:
        models=RUNS.models_of,
        scores=RUNS.test_scores,
        predictions=RUNS.test_masks,
    output:
        cases="<results>/score_ranking/{experiment}/cases.csv",
        rankings="<results>/score_ranking/{experiment}/rankings.csv",
    log:
        "<logs>/score_ranking/{experiment}.log",
    benchmark:
        "<benchmarks>/score_ranking/{experiment}.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("score_ranking"),
        settings=as_flags(CONFIG.compare_experiments),
    shell:
        "python {params.scripts:q}/evaluate/score_ranking.py {params.files} {params.settings}"
        " > {log:q} 2>&1"
