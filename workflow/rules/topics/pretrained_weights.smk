# Networks that start from published weights.


rule download_weights:
    """Download and check an experiment's starting weights, from the Hugging Face hub or a URL."""
    input:
        RECORDS,
        experiment=RUNS.plan_of_weights,
    output:
        weights="<results>/download_weights/{experiment}.weights",
    log:
        "<logs>/download_weights/{experiment}.log",
    benchmark:
        "<benchmarks>/download_weights/{experiment}.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        settings=RUNS.published_weights_flags,
    shell:
        "python {params.scripts:q}/train/download_weights.py {params.files} {params.settings}"
        " > {log:q} 2>&1"
