# Rounds of labelling and training, on whole images of your own.


rule compare_rounds:
    """Give the gain over the earlier model, and list the held-out labels that have changed."""
    input:
        STUDY.earlier.records if STUDY.earlier else [],
        listed=rules.list_samples.output.samples,
        splits=rules.split_patients.output.splits,
        shards=SHARD_FILES,
        consensus_files=CONSENSUS_FILES,
        predictions=RUNS.all_runs("<results>/predict_samples/{run}.h5", ROUNDS.segmenters),
        classifiers=expand("<results>/score_other_tasks/{name}", name=ROUNDS.classifiers),
    output:
        gains="<results>/compare_rounds/gains.csv",
        changes="<results>/compare_rounds/changed_labels.csv",
        structures="<results>/compare_rounds/structures.csv",
    log:
        "<logs>/compare_rounds/compare_rounds.log",
    benchmark:
        "<benchmarks>/compare_rounds/compare_rounds.tsv"
    conda:
        "../../../envs/quorum.yaml"
    resources:
        mem_mb=RESOURCES.for_files(2000, bytes_per_vox=25, kb_per_image=20),
        runtime=SITE.runtime(30, RESOURCES.minutes(ms_per_image=100, ns_per_file_vox=200)),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("compare_rounds"),
        # It isn't declared as an output, because Snakemake deletes those before each job.
        first_scores=resolve("<results>/compare_rounds/first_scores.csv"),
        settings=as_flags(consensus=CONFIG.consensus, **ROUNDS.earlier_flags()),
    shell:
        "python {params.scripts:q}/evaluate/compare_rounds.py {params.files}"
        " --out-first-scores {params.first_scores:q} {params.settings} > {log:q} 2>&1"
