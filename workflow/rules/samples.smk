# Resample the images and the readers' masks, write and check HDF5 shards, and build the consensus.


rule make_samples:
    """Resample one shard's images and masks, cut any cubes, and write them as HDF5."""
    input:
        folder=IMAGE_FOLDER,
        sources=DATA.other_folders,
        assignment="<results>/plan_shards/{shard}.parquet",
        description=rules.list_samples.output.description,
        issues=branch(SERIES_RULE, rules.check_images.output.issues),
        slices=branch(SERIES_RULE, rules.check_images.output.slices),
    output:
        shard="<results>/make_samples/{shard}.h5",
        samples="<results>/make_samples/{shard}.samples.csv",
        structure_agreement="<results>/make_samples/{shard}.structure_agreement.csv",
        pairs="<results>/make_samples/{shard}.pairs.csv",
        dropped="<results>/make_samples/{shard}.dropped.csv",
    log:
        "<logs>/make_samples/{shard}.log",
    benchmark:
        "<benchmarks>/make_samples/{shard}.tsv"
    priority: 10
    conda:
        "../../envs/quorum.yaml"
    resources:
        image_share=IMAGE_SHARE,
        # One image at a time. Measured: 400 MB for 706 real cut-outs in one shard.
        mem_mb=RESOURCES.for_files(3000, bytes_per_vox=30),
        # Measured: 0.1 s of CPU per nodule for full series, 35 ms for cut-outs; half of it is gzip.
        runtime=SITE.runtime(120, RESOURCES.minutes("shard", ms_per_image=30, ns_per_file_vox=1000)),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("make_samples", SOURCE_MODULE),
        settings=as_flags(CONFIG.make_samples, root=ROOT, saved_shards=SAVED_SHARDS),
    shell:
        "python {params.scripts:q}/samples/make_samples.py {params.files} {params.settings}"
        " > {log:q} 2>&1"


rule build_consensus:
    """Combine the readers' masks of one shard into the study's consensus."""
    input:
        shard=rules.make_samples.output.shard,
    output:
        consensus="<results>/build_consensus/{shard}.h5",
    log:
        "<logs>/build_consensus/{shard}.log",
    benchmark:
        "<benchmarks>/build_consensus/{shard}.tsv"
    conda:
        "../../envs/quorum.yaml"
    resources:
        # Measured: 200 MB and 13 ms of CPU per cube, for 706 real cubes in one shard. A volume with
        # 27 adjacent labels of three readers takes 110 ns per voxel, and with `shape` 300.
        mem_mb=RESOURCES.for_samples(1000, bytes_per_vox=20, kb_per_image=10),
        runtime=SITE.runtime(20, RESOURCES.minutes("shard", ms_per_image=20, ns_per_sample_vox=300)),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("build_consensus", CONSENSUS_MODULE),
        settings=as_flags(consensus=CONFIG.consensus),
    shell:
        "python {params.scripts:q}/samples/build_consensus.py {params.files} {params.settings}"
        " > {log:q} 2>&1"


CHECKS = "<results>/check_samples/checks.csv"
# The table names cases, and Snakemake's report is shared.
if not SOURCE.has_private_names:
    CHECKS = report(CHECKS, caption="../report/captions/checks.rst", category="Data")


rule check_samples:
    """Run the data checks on all shards, and collect their tables."""
    input:
        listed=rules.list_samples.output.samples,
        left_out=rules.list_samples.output.dropped,
        description=rules.list_samples.output.description,
        statement=branch(SOURCE.kind == "folder", rules.list_samples.output.statement),
        splits=branch(CONFIG.uses_folds, "<results>/split_patients/splits.csv"),
        shards=SHARD_FILES,
        samples=DATA.all_shards("<results>/make_samples/{shard}.samples.csv"),
        structure_agreement=DATA.all_shards(
            "<results>/make_samples/{shard}.structure_agreement.csv"
        ),
        dropped=DATA.all_shards("<results>/make_samples/{shard}.dropped.csv"),
    output:
        checks=CHECKS,
        volumes="<results>/check_samples/volumes.csv",
        samples="<results>/check_samples/samples.csv",
        structure_agreement="<results>/check_samples/structure_agreement.csv",
        dropped="<results>/check_samples/dropped.csv",
        grid="<results>/check_samples/grid.csv",
        fingerprint="<results>/check_samples/fingerprint.yaml",
        shortcuts="<results>/check_samples/shortcuts.json",
        duplicates="<results>/check_samples/duplicates.csv",
    log:
        "<logs>/check_samples/check_samples.log",
    benchmark:
        "<benchmarks>/check_samples/check_samples.tsv"
    priority: 15
    conda:
        "../../envs/quorum.yaml"
    resources:
        # Measured: 420 MB and 9 s for 706 real cubes (256 are held in memory at a time).
        mem_mb=RESOURCES.for_samples(1200, bytes_per_vox=40, kb_per_image=90),
        runtime=SITE.runtime(20, RESOURCES.minutes(ms_per_image=20, ns_per_sample_vox=200)),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("check_samples", SOURCE_MODULE),
        settings=as_flags(keeps_duplicates=CONFIG.keeps_duplicates),
    shell:
        "python {params.scripts:q}/samples/check_samples.py {params.files} {params.settings}"
        " > {log:q} 2>&1"


rule check_masks:
    """Find the masks that look wrong without a model, and say how readers' marks differ."""
    input:
        shards=SHARD_FILES,
        splits=branch(CONFIG.uses_folds, "<results>/split_patients/splits.csv"),
        review=rules.list_samples.output.review,
    output:
        faults="<results>/check_masks/faults.csv",
        disagreements="<results>/check_masks/disagreements.csv",
    log:
        "<logs>/check_masks/check_masks.log",
    benchmark:
        "<benchmarks>/check_masks/check_masks.tsv"
    # So it starts before the training, which needn't wait for it.
    priority: 15
    conda:
        "../../envs/quorum.yaml"
    resources:
        mem_mb=RESOURCES.for_files(1200, bytes_per_vox=10),
        runtime=SITE.runtime(20, RESOURCES.minutes(ms_per_image=20, ns_per_file_vox=100)),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("check_masks"),
    shell:
        "python {params.scripts:q}/samples/check_masks.py {params.files} > {log:q} 2>&1"


rule accept_samples:
    """Stop the run if a data check failed, and keep the issues."""
    input:
        branch(SOURCE.refuses_losses, "<results>/require_samples/dropped.csv"),
        checks=rules.check_samples.output.checks,
    output:
        accepted="<results>/accept_samples/accepted.csv",
    log:
        "<logs>/accept_samples/accept_samples.log",
    benchmark:
        "<benchmarks>/accept_samples/accept_samples.tsv"
    priority: 15
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("accept_samples"),
    shell:
        "python {params.scripts:q}/samples/accept_samples.py {params.files} > {log:q} 2>&1"
