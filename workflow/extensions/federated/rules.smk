from quorum_federated.strategies.private import epsilon_of


rule infer_membership:
    """Try to tell from a model which patients it was trained on."""
    input:
        experiment=rules.plan_experiment.output.experiment,
        models=RUNS.models_of,
        splits=rules.split_patients.output.splits,
        slices=RUNS.position_slices,
        shards=SHARD_FILES,
        consensus_files=CONSENSUS_FILES,
    output:
        membership="<results>/infer_membership/{experiment}.csv",
    log:
        "<logs>/infer_membership/{experiment}.log",
    benchmark:
        "<benchmarks>/infer_membership/{experiment}.tsv"
    conda:
        "../../../envs/quorum.yaml"
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        mem_mb=per_attempt(3000),
        runtime=SITE.runtime(60),
    params:
        scripts=scripts_beside(workflow.snakefile),
        files=file_flags,
        code=step_code("infer_membership"),
        plugins=RUNS.plugins_code,
        python=python,
        settings=as_flags(CONFIG.compare_experiments),
    shell:
        "{params.python} {params.scripts:q}/infer_membership.py {params.files} --threads {threads}"
        " {params.settings} > {log:q} 2>&1"


# If one network is trained privately, all are attacked, to show what privacy buys.
if any(epsilon_of(RUNS.settings_of(name)) for name in RUNS.segmentations):
    REPORT_TABLES += expand(
        "<results>/infer_membership/{experiment}.csv",
        experiment=[
            name for name in RUNS.segmentations if RUNS.settings_of(name).method == "network"
        ],
    )
