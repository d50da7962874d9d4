# The images: simulated by the phantom scanner, or the user's own; then their quality checks.


rule simulate_images:
    """Simulate one shard of phantom DICOM series from the real readers' contours."""
    input:
        assignment=DATA.shard_assignment,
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
        "../../../envs/quorum.yaml"
    resources:
        # Measured: 415 MB, also with 465 slices; 0.5 s per series of 40 slices.
        mem_mb=per_attempt(1100),
        runtime=SITE.runtime(20),
    params:
        script=script("simulate_images"),
        code=step_code("simulate_images"),
        flags=as_flags(cube_mm=STUDY.simulated_cube_mm),
    shell:
        "python {params.script:q}"
        " --assignment {input.assignment:q}"
        " --series {input.series:q}"
        " --slices {input.slices:q}"
        " --out-files {output.files:q}"
        " --out-folder {output.folder:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule find_images:
    """Index your own image files: DICOM in any layout, or volumes listed in a CSV file."""
    input:
        series=rules.list_series.output.series,
    output:
        files="<results>/find_images/files.csv",
        unused="<results>/find_images/unused.csv",
    log:
        "<logs>/find_images/find_images.log",
    benchmark:
        "<benchmarks>/find_images/find_images.tsv"
    conda:
        "../../../envs/quorum.yaml"
    # One core reads 1,700 headers per second: 244,000 files in 2.5 minutes. Slow disks take longer,
    # but the threads wait in parallel. 236 MB for 1,064 files; a row takes under 1 kB.
    threads: 2
    resources:
        mem_mb=per_attempt(1500),
        runtime=SITE.runtime(60),
    params:
        script=script("find_images"),
        code=step_code("find_images"),
        optional=optional_inputs("series"),
        volumes=DATA.volumes_digest(),
        flags=as_flags(root=ROOT, volumes=SOURCE.volumes),
    shell:
        "python {params.script:q}"
        " {params.optional}"
        " --out-files {output.files:q}"
        " --out-unused {output.unused:q}"
        " --threads {threads}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule check_images:
    """Check the geometry and completeness of one shard's series: accept, repair or exclude them."""
    input:
        IMAGE_FOLDER,
        assignment=DATA.shard_assignment,
        files=IMAGE_FILES,
        series=DATA.ancient_if_streamed(SERIES_INDEX),
        slices=branch(
            COLLECTION, otherwise=DATA.ancient_if_streamed("<results>/list_series/slices.parquet")
        ),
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
        "../../../envs/quorum.yaml"
    # 4 ms of CPU per DICOM file; 399 series of volumes in 9 s and 341 MB. A compressed volume is
    # read in full: 0.4 GB for the largest series.
    resources:
        image_share=IMAGE_SHARE,
        mem_mb=per_attempt(1500),
        runtime=SITE.runtime(20),
    params:
        script=script("check_images"),
        code=DATA.code_unless_streamed("check_images"),
        optional=optional_inputs("slices"),
        flags=as_flags(**CONFIG.check_images.non_defaults(), root=ROOT),
    shell:
        DATA.command_unless_streamed(
            "check_images",
            "python {params.script:q}"
            " --assignment {input.assignment:q}"
            " --files {input.files:q}"
            " --series {input.series:q}"
            " {params.optional}"
            " --out-issues {output.issues:q}"
            " --out-slices {output.slices:q}"
            " --out-headers {output.headers:q}"
            " {params.flags}"
            " > {log:q} 2>&1",
        )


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
        "../../../envs/quorum.yaml"
    params:
        script=script("summarize_series"),
        code=step_code("summarize_series"),
        optional=optional_inputs("files", "series"),
    shell:
        "python {params.script:q}"
        " --issues {input.issues:q}"
        " {params.optional}"
        " --out-series {output.series:q}"
        " > {log:q} 2>&1"
