# List the samples of any data set, divide them into shards and folds. No images yet.


rule list_samples:
    """List the samples of the data set, with all that is needed to make them."""
    input:
        needed_input(STUDY, NEEDED_FOLDERS),
        tables=[*LISTING_TABLES, *branch(COLLECTION, [SERIES_INDEX])],
    output:
        samples="<results>/list_samples/samples.parquet",
        dropped="<results>/list_samples/dropped.csv",
        description="<results>/list_samples/description.json",
        names="<results>/list_samples/names.csv",
        summary="<results>/list_samples/quorum.yaml",
        data_size="<results>/list_samples/size.json",
    log:
        "<logs>/list_samples/list_samples.log",
    benchmark:
        "<benchmarks>/list_samples/list_samples.tsv"
    priority: 1
    conda:
        "../../../envs/quorum.yaml"
    # Images that are yet to come have no headers to read.
    threads: 1 if SERIES_RULE else 2
    resources:
        # Measured: 300 MB and 2 s for the 897 nodules of LIDC-IDRI.
        # Whole images are read before their size is known; one of 512 x 512 x 600 takes up to 5 GB.
        mem_mb=per_attempt(2000 if CONFIG.make_samples.shape_vox or COLLECTION else 8000),
        runtime=SITE.runtime(60),
    params:
        script=script("list_samples"),
        code=step_code("list_samples", SOURCE_MODULE),
        files=DATA.source_files_digest(),
        flags=as_flags(
            CONFIG.make_samples,
            source=SOURCE,
            budget=None if CONFIG.make_samples.spacing_mm else CONFIG.train_model.budget,
        ),
    shell:
        "python {params.script:q}"
        " --tables {input.tables:q}"
        " --out-samples {output.samples:q}"
        " --out-dropped {output.dropped:q}"
        " --out-description {output.description:q}"
        " --out-names {output.names:q}"
        " --out-summary {output.summary:q}"
        " --out-size {output.data_size:q}"
        " --threads {threads}"
        " {params.flags}"
        " > {log:q} 2>&1"


checkpoint plan_shards:
    """Assign samples to shards, by patient, and estimate disk space."""
    input:
        samples=rules.list_samples.output.samples,
        series=branch(SERIES_RULE, SERIES_INDEX),
    output:
        shards=DATA.all_shards("<results>/plan_shards/{shard}.parquet"),
        summary="<results>/plan_shards/shards.csv",
    log:
        "<logs>/plan_shards/plan_shards.log",
    benchmark:
        "<benchmarks>/plan_shards/plan_shards.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        script=script("plan_shards"),
        code=step_code("plan_shards"),
        optional=optional_inputs("series"),
        flags=as_flags(CONFIG.plan_shards, sample_mb=SAMPLE_MB),
    shell:
        "python {params.script:q}"
        " --samples {input.samples:q}"
        " {params.optional}"
        " --out-shards {output.shards:q}"
        " --out-summary {output.summary:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule split_patients:
    """Split patients into a locked test set and balanced folds."""
    input:
        optional_path(CONFIG.split_patients.from_file, "split_patients.from_file") or [],
        samples=rules.list_samples.output.samples,
        earlier_records=STUDY.earlier.records if STUDY.earlier else [],
        earlier_assignments=(STUDY.earlier and STUDY.earlier.assignments) or [],
    output:
        splits="<results>/split_patients/splits.csv",
    log:
        "<logs>/split_patients/split_patients.log",
    benchmark:
        "<benchmarks>/split_patients/split_patients.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        script=script("split_patients"),
        code=step_code("split_patients"),
        optional=optional_inputs("earlier_records", "earlier_assignments"),
        # It isn't declared as an output, because Snakemake deletes those before each job.
        assignments=resolve("<results>/split_patients/assignments.json"),
        folds=untracked_flags(needs_folds=bool(CONFIG.run_folds)),
        flags=as_flags(CONFIG.split_patients),
    shell:
        "python {params.script:q}"
        " --samples {input.samples:q}"
        " {params.optional}"
        " --out-splits {output.splits:q}"
        " --out-assignments {params.assignments:q}"
        " {params.folds}"
        " {params.flags}"
        " > {log:q} 2>&1"
