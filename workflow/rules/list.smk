# List the samples of any data set, divide them into shards and folds. No images yet.


rule list_samples:
    """List the samples of the data set, with all that is needed to make them."""
    input:
        tables=branch(
            COLLECTION,
            INDEX,
            [f"<results>/{path}" for path in DATA_SETS.keys(SOURCE["kind"], "TABLES").values()],
        ),
    output:
        samples="<results>/list_samples/samples.parquet",
        dropped="<results>/list_samples/dropped.csv",
        about="<results>/list_samples/about.json",
        names="<results>/list_samples/names.csv",
    priority: 1
    # Images that are yet to come have no headers to read.
    threads: 1 if SOURCE["rule"] else 2
    resources:
        # Measured: 300 MB and 2 s for the 897 nodules of LIDC-IDRI.
        mem_mb=grows(2000),
        runtime=grows(60),
    params:
        *data_digests(),
        source=json.dumps(SOURCE, sort_keys=True),
        spacing_mm=config["make_samples"]["spacing_mm"],
        max_megavoxels=config["make_samples"]["max_megavoxels"],
    shell:
        RUN


checkpoint plan_shards:
    """Assign samples to shards, by patient, and estimate disk space."""
    input:
        samples=rules.list_samples.output.samples,
        series=branch(SOURCE["rule"], INDEX),
    output:
        shards=all_shards("<results>/plan_shards/{shard}.parquet"),
        summary="<results>/plan_shards/shards.csv",
    localrule: True
    params:
        num_shards=config["plan_shards"]["num_shards"],
    shell:
        RUN


rule split_patients:
    """Split patients into a locked test set and balanced folds."""
    input:
        samples=rules.list_samples.output.samples,
    output:
        splits="<results>/split_patients/splits.csv",
    localrule: True
    params:
        **config["split_patients"],
    shell:
        RUN
