# Heat maps: of classifiers and, on request, of the segmenters of cubes.


rule explain_predictions:
    """Compute heat maps for a few nodules, with a sanity check on random weights."""
    input:
        experiment=rules.plan_experiment.output.experiment,
        model="<results>/train_model/{experiment}/fold{fold}_seed{seed}/model.pt",
        predictions=RUNS.masks_of_run,
        splits=rules.split_patients.output.splits,
        slices=RUNS.position_slices,
        features=RUNS.features,
        shards=SHARD_FILES,
        consensus_files=CONSENSUS_FILES,
    output:
        maps="<results>/explain_predictions/{experiment}/fold{fold}_seed{seed}.h5",
        sanity="<results>/explain_predictions/{experiment}/fold{fold}_seed{seed}.sanity.csv",
        tests="<results>/explain_predictions/{experiment}/fold{fold}_seed{seed}.tests.csv",
        evidence="<results>/explain_predictions/{experiment}/fold{fold}_seed{seed}.evidence.csv",
    log:
        "<logs>/explain_predictions/{experiment}/fold{fold}_seed{seed}.log",
    benchmark:
        "<benchmarks>/explain_predictions/{experiment}/fold{fold}_seed{seed}.tsv"
    conda:
        "../../../envs/quorum.yaml"
    threads: 1
    resources:
        # Measured: 1.1 GB; 17 s of CPU for the tiny run.
        mem_mb=RESOURCES.for_samples(3000, bytes_per_vox=15, feature_copies=4),
        runtime=SITE.runtime(30, RESOURCES.minutes("fold", ms_per_image=20, ns_per_sample_vox=100)),
        gpu_share=GPU_SHARE,
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("explain_predictions"),
        plugins=RUNS.plugins_code,
        python=python,
        settings=as_flags(CONFIG.explain_predictions),
    shell:
        "{params.python} {params.scripts:q}/evaluate/explain_predictions.py {params.files}"
        " --threads {threads} {params.settings} > {log:q} 2>&1"
