# Download, simulate or find the images, one shard at a time, and check them.


rule list_dataset:
    """List the series of a registered collection with size, licence and location in the bucket."""
    input:
        datasets=config_file("config/datasets.yaml"),
    output:
        series="<results>/list_dataset/{dataset}.csv",
    log:
        "<logs>/list_dataset/{dataset}.log",
    benchmark:
        "<benchmarks>/list_dataset/{dataset}.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("list_dataset"),
        code=step_code("list_dataset"),
        flags=as_flags(index=SOURCE.index),
    shell:
        "python {params.script:q}"
        " --datasets {input.datasets:q}"
        " --out-series {output.series:q}"
        " --dataset {wildcards.dataset}"
        " {params.flags}"
        " > {log:q} 2>&1"


# Frozen: another command, param or input would download deleted scans again. See CONTRIBUTING.md.
rule download_images:
    """Download and verify one shard of series."""
    input:
        assignment=DATA.shard_assignment,
        # A new index or estimate of disk space is no reason to download a shard again, nor is new code.
        series=ancient(SERIES_INDEX),
        shards=ancient("<results>/plan_shards/shards.csv"),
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
        # A shard's images stay on disk until its samples are made. Linking one shard's samples to the
        # next shard's images by a file would download that shard again whenever they are
        # remade, and `ancient` would hide missing files.
        image_share=IMAGE_SHARE,
        # Limits concurrent downloads even when the images are kept.
        download_share=SHARD_SHARE,
    params:
        script=script("download_images"),
        optional=optional_inputs("shards"),
        flags=as_flags(
            source="tcia" if SOURCE.kind == "tcia" else "idc",
            partial=resolve("<results>/.partial"),
        ),
        server=untracked_flags(
            endpoint=SOURCE.endpoint,
            concurrent_shards=STUDY.shards_on_disk,
            disk_budget_gb=SOURCE.disk_budget_gb,
            is_kept=SOURCE.keep_dicom,
        ),
    shell:
        "python {params.script:q}"
        " --assignment {input.assignment:q}"
        " --series {input.series:q}"
        " {params.optional}"
        " --out-files {output.files:q}"
        " --out-manifest {output.manifest:q}"
        " --out-folder {output.folder:q}"
        " {params.server}"
        " {params.flags}"
        " 2>&1 | tee {log:q}"


rule download_files:
    """Download the files of the data set or of a paper, or take them from a copy, and verify them."""
    output:
        folder=directory("<results>/download_files/{publication}"),
    log:
        "<logs>/download_files/{publication}.log",
    benchmark:
        "<benchmarks>/download_files/{publication}.tsv"
    wildcard_constraints:
        publication=r"\w+",
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        # No digest of the code: the checksums say what the folder holds, whatever its origin.
        script=script("download_files"),
        flags=DATA.published_files_flag,
        local_copy=untracked(DATA.local_copy_flags),
    shell:
        "python {params.script:q}"
        " --out-folder {output.folder:q}"
        " {params.local_copy}"
        " {params.flags}"
        " > {log:q} 2>&1"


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
        script=script("download_cubes"),
        # If series are downloaded too, the endpoint is their bucket's.
        server=untracked_flags(endpoint=None if COLLECTION else SOURCE.endpoint),
    shell:
        "python {params.script:q}"
        " --nodules {input.nodules:q}"
        " --checksums {input.checksums:q}"
        " --out-folder {output.folder:q}"
        " {params.server}"
        " > {log:q} 2>&1"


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
        "../../envs/quorum.yaml"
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
        "../../envs/quorum.yaml"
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
        files=DATA.source_files_digest,
        flags=as_flags(root=ROOT, volumes=SOURCE.volumes),
    shell:
        "python {params.script:q}"
        " {params.optional}"
        " --out-files {output.files:q}"
        " --out-unused {output.unused:q}"
        " --threads {threads}"
        " {params.flags}"
        " > {log:q} 2>&1"


# Frozen: another command, param or input would download deleted scans again. See CONTRIBUTING.md.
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
        "../../envs/quorum.yaml"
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
        "python {params.script:q}"
        " --assignment {input.assignment:q}"
        " --files {input.files:q}"
        " --series {input.series:q}"
        " {params.optional}"
        " --out-issues {output.issues:q}"
        " --out-slices {output.slices:q}"
        " --out-headers {output.headers:q}"
        " {params.flags}"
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
        script=script("summarize_series"),
        code=step_code("summarize_series"),
        optional=optional_inputs("files", "series"),
    shell:
        "python {params.script:q}"
        " --issues {input.issues:q}"
        " {params.optional}"
        " --out-series {output.series:q}"
        " > {log:q} 2>&1"
