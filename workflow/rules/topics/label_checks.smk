# Which of the labels are probably wrong?

CHECK_MEMORY = (
    RESOURCES.for_prediction(3000)
    if CHECK.has_masks
    else RESOURCES.for_samples(4000, bytes_per_vox=15, kb_per_image=20, feature_copies=3)
)


rule check_labels:
    """Rank the labelled cases outside the test set by how likely their labels are wrong."""
    input:
        models=CHECK.models(),
        splits=rules.split_patients.output.splits,
        features=CHECK.of_experiment(RUNS.features),
        shards=SHARD_FILES,
        faults=branch(CHECK.has_masks, rules.check_masks.output.faults),
        listed=rules.list_samples.output.samples,
        review=rules.list_samples.output.review,
    output:
        suspects="<results>/check_labels/suspects.csv",
        widths="<results>/check_labels/mask_widths.csv",
        predictions=branch(CHECK.has_masks, "<results>/check_labels/predictions.h5"),
    log:
        "<logs>/check_labels/check_labels.log",
    benchmark:
        "<benchmarks>/check_labels/check_labels.tsv"
    conda:
        "../../../envs/quorum.yaml"
    threads: CHECK.of_experiment(RESOURCES.threads)
    resources:
        **ON_GPU,
        mem_mb=CHECK.of_experiment(CHECK_MEMORY),
        runtime=SITE.runtime(120, RESOURCES.minutes(ms_per_image=500, ns_per_file_vox=2000)),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("check_labels"),
        plugins=CHECK.of_experiment(RUNS.plugins_code),
        python=python,
        # It isn't declared as an output, because Snakemake deletes those before each job.
        remembered=resolve("<results>/check_labels/remembered.csv"),
        settings=as_flags(**CHECK.earlier_flags()),
    shell:
        "{params.python} {params.scripts:q}/evaluate/check_labels.py {params.files}"
        " --out-remembered {params.remembered:q} {params.settings} --threads {threads}"
        " > {log:q} 2>&1"
