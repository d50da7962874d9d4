# Classification, detection, and all other tasks than segmentation.


rule score_other_tasks:
    """Score an experiment whose task isn't segmentation."""
    input:
        RUNS.scores_of_planned_network,
        # A model's card only quotes scores that are newer than the model.
        RUNS.final_probes(),
        experiment=rules.plan_experiment.output.experiment,
        models=RUNS.models_of,
        splits=rules.split_patients.output.splits,
        slices=RUNS.position_slices,
        features=RUNS.features,
        masks=RUNS.masks_for_scoring,
        judges=RUNS.judge_models,
        rater=RUNS.rater_model,
        frozen_plan=RUNS.frozen_plan_if_opened,
        shards=SHARD_FILES,
        consensus_files=CONSENSUS_FILES,
    output:
        tables=directory("<results>/score_other_tasks/{experiment}"),
    log:
        "<logs>/score_other_tasks/{experiment}.log",
    benchmark:
        "<benchmarks>/score_other_tasks/{experiment}.tsv"
    conda:
        "../../../envs/quorum.yaml"
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        # Measured: 2.0 GB and 14 minutes of CPU to find nodules in 40 phantom lungs; 30 s to rate 72.
        mem_mb=RESOURCES.for_samples(4000, bytes_per_vox=15, kb_per_image=20, feature_copies=3),
        runtime=SITE.runtime(240, RESOURCES.minutes(ms_per_image=20, ns_per_sample_vox=100)),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("score_other_tasks"),
        plugins=RUNS.plugins_code,
        python=python,
        settings=as_flags(CONFIG.compare_experiments, access_log=ACCESS_LOG),
    shell:
        "{params.python} {params.scripts:q}/evaluate/score_other_tasks.py {params.files}"
        " --threads {threads} {params.settings} > {log:q} 2>&1"
