# Public collections on a small disk: download a shard, verify it, delete it once its samples exist.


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
        "../../../envs/quorum.yaml"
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
        DownloadCommand(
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
        )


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
        "../../../envs/quorum.yaml"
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
        "../../../envs/quorum.yaml"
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
        "../../../envs/quorum.yaml"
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
