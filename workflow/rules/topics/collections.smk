# Other public collections than LIDC-IDRI, from config/datasets.yaml.


rule list_dataset:
    """List the series of a registered collection with size, licence and location in the bucket."""
    input:
        RECORDS,
        datasets=config_file("config/datasets.yaml"),
    output:
        series="<results>/list_dataset/{dataset}.csv",
    log:
        "<logs>/list_dataset/{dataset}.log",
    benchmark:
        "<benchmarks>/list_dataset/{dataset}.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("list_dataset"),
        settings=as_flags(index=SOURCE.index),
    shell:
        "python {params.scripts:q}/download/list_dataset.py {params.files}"
        " --dataset {wildcards.dataset} {params.settings} > {log:q} 2>&1"
