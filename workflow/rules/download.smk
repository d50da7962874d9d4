# Download or simulate the images, one shard at a time, and check them.


rule download_images:
    """Download and verify one shard of series, unless the store has the shard that they become."""
    input:
        assignment="<results>/plan_shards/{shard}.parquet",
        description=rules.list_samples.output.description,
        series=SERIES_INDEX,
        shards=rules.plan_shards.output.summary,
    output:
        files="<results>/download_images/{shard}.csv",
        manifest="<results>/download_images/{shard}.manifest.csv",
        folder=DATA.unless_kept(directory("<results>/download_images/{shard}")),
    log:
        "<logs>/download_images/{shard}.log",
    benchmark:
        "<benchmarks>/download_images/{shard}.tsv"
    # Compute nodes may have no network. A profile can still submit it, by putting it into a group.
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    resources:
        # A shard is 4 GB, so 240 minutes allow for 0.3 MB/s.
        mem_mb=per_attempt(1000),
        runtime=SITE.runtime(240),
        # A shard's images stay on disk until its samples are made.
        image_share=IMAGE_SHARE,
        # Limits concurrent downloads even when the images are kept.
        download_share=SHARD_SHARE,
    params:
        scripts=SCRIPTS,
        files=file_flags,
        settings=as_flags(
            source="tcia" if SOURCE.kind == "tcia" else "idc",
            endpoint=SOURCE.endpoint,
            partial=resolve("<results>/.partial"),
            concurrent_shards=STUDY.shards_on_disk,
            disk_budget_gb=SOURCE.disk_budget_gb,
            is_kept=SOURCE.keep_dicom,
            saved_shards=SAVED_SHARDS,
            checks=CONFIG.check_images,
            samples=CONFIG.make_samples,
        ),
    shell:
        "python {params.scripts:q}/download/download_images.py {params.files} {params.settings}"
        " 2>&1 | tee {log:q}"


rule download_cubes:
    """Download NODE21's cubes of the selected nodules' series, and verify each."""
    input:
        nodules=rules.select_nodules.output.nodules,
        checksums=config_file("config/node21/cubes.csv"),
    output:
        folder=directory("<results>/download_cubes/cubes"),
    log:
        "<logs>/download_cubes/download_cubes.log",
    benchmark:
        "<benchmarks>/download_cubes/download_cubes.tsv"
    priority: 1
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        # No digest of the code: the checksums say what the folder holds.
        scripts=SCRIPTS,
        files=file_flags,
        # If series are downloaded too, the endpoint is their bucket's.
        server=untracked_flags(endpoint=None if COLLECTION else SOURCE.endpoint),
    shell:
        "python {params.scripts:q}/download/download_cubes.py {params.files} {params.server}"
        " > {log:q} 2>&1"


rule simulate_images:
    """Simulate one shard of phantom DICOM series from the real readers' contours."""
    input:
        assignment="<results>/plan_shards/{shard}.parquet",
        series=rules.list_series.output.series,
        slices=rules.list_series.output.slices,
    output:
        files="<results>/simulate_images/{shard}.csv",
        folder=DATA.unless_kept(directory("<results>/simulate_images/{shard}")),
    log:
        "<logs>/simulate_images/{shard}.log",
    benchmark:
        "<benchmarks>/simulate_images/{shard}.tsv"
    # Training waits for the images, so they come before the tables about readers.
    priority: 1
    conda:
        "../../envs/quorum.yaml"
    resources:
        # Measured: 415 MB, also with 465 slices; 0.5 s per series of 40 slices.
        mem_mb=per_attempt(1100),
        runtime=SITE.runtime(20),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("simulate_images"),
        settings=as_flags(cube_mm=STUDY.simulated_cube_mm),
    shell:
        "python {params.scripts:q}/download/simulate_images.py {params.files} {params.settings}"
        " > {log:q} 2>&1"


rule check_images:
    """Check the geometry and completeness of one shard's series: accept, repair or exclude them."""
    input:
        folder=IMAGE_FOLDER,
        assignment="<results>/plan_shards/{shard}.parquet",
        files=f"{IMAGE_FOLDER}.csv" if IMAGE_FOLDER else "<results>/find_images/files.csv",
        series=SERIES_INDEX,
        slices=branch(COLLECTION, otherwise="<results>/list_series/slices.parquet"),
    output:
        issues="<results>/check_images/{shard}.csv",
        slices="<results>/check_images/{shard}.parquet",
        headers="<results>/check_images/{shard}.headers.parquet",
    log:
        "<logs>/check_images/{shard}.log",
    benchmark:
        "<benchmarks>/check_images/{shard}.tsv"
    priority: 5
    conda:
        "../../envs/quorum.yaml"
    # 4 ms of CPU per DICOM file; 399 series of volumes in 9 s and 341 MB. A compressed volume is
    # read in full: 0.4 GB for the largest series.
    resources:
        image_share=IMAGE_SHARE,
        mem_mb=per_attempt(1500),
        runtime=SITE.runtime(20),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("check_images"),
        settings=as_flags(CONFIG.check_images, root=ROOT),
    shell:
        "python {params.scripts:q}/download/check_images.py {params.files} {params.settings}"
        " > {log:q} 2>&1"


rule summarize_series:
    """Collect the issues of all series in one table."""
    input:
        issues=DATA.all_shards("<results>/check_images/{shard}.csv"),
        files=branch(IS_LOCAL, "<results>/find_images/files.csv"),
        series=branch(IS_LOCAL, rules.list_series.output.series),
    output:
        series="<results>/summarize_series/series.csv",
    log:
        "<logs>/summarize_series/summarize_series.log",
    benchmark:
        "<benchmarks>/summarize_series/summarize_series.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("summarize_series"),
    shell:
        "python {params.scripts:q}/download/summarize_series.py {params.files} > {log:q} 2>&1"
