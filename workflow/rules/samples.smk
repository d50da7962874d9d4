# Resample the images and the readers' masks, add their consensus, and write and check HDF5 shards.


# Frozen: another command, param or input would download deleted scans again. See CONTRIBUTING.md.
rule make_samples:
    """Resample one shard's images and masks, cut any cubes with their STAPLE, and write HDF5."""
    input:
        DATA.folders_of_other_studies,
        folder=IMAGE_FOLDER,
        published_files=branch(SOURCE.downloaded_files, f"<results>/{SOURCE.downloaded_files}"),
        assignment=DATA.shard_assignment,
        description=DATA.ancient_if_streamed("<results>/list_samples/description.json"),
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
        script=script("make_samples"),
        code=DATA.code_unless_streamed("make_samples", SOURCE_MODULE),
        optional=optional_inputs("folder", "issues", "slices"),
        flags=as_flags(**CONFIG.make_samples.non_defaults(), root=ROOT),
        # A streamed shard ignores a newer description, but must follow the planned voxel size.
        num_voxels=round(SAMPLE_VOXELS) if SOURCE.is_streamed else None,
    shell:
        "python {params.script:q}"
        " --assignment {input.assignment:q}"
        " --description {input.description:q}"
        " {params.optional}"
        " --out-shard {output.shard:q}"
        " --out-pairs {output.pairs:q}"
        " --out-samples {output.samples:q}"
        " --out-structure-agreement {output.structure_agreement:q}"
        " --out-dropped {output.dropped:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule require_samples:
    """Check that there are samples, and that resampling has preserved their content."""
    input:
        description=rules.list_samples.output.description,
        structure_agreement=DATA.all_shards(
            "<results>/make_samples/{shard}.structure_agreement.csv"
        ),
        samples=DATA.all_shards("<results>/make_samples/{shard}.samples.csv"),
        dropped=[
            rules.list_samples.output.dropped,
            *DATA.all_shards("<results>/make_samples/{shard}.dropped.csv"),
        ],
    output:
        dropped="<results>/require_samples/dropped.csv",
    log:
        "<logs>/require_samples/require_samples.log",
    benchmark:
        "<benchmarks>/require_samples/require_samples.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("require_samples"),
        code=step_code("require_samples"),
    shell:
        "python {params.script:q}"
        " --description {input.description:q}"
        " --samples {input.samples:q}"
        " --structure-agreement {input.structure_agreement:q}"
        " --dropped {input.dropped:q}"
        " --out-dropped {output.dropped:q}"
        " > {log:q} 2>&1"


rule check_samples:
    """Run the data checks on all shards, and collect their tables."""
    input:
        listed=rules.list_samples.output.samples,
        left_out=rules.list_samples.output.dropped,
        description=rules.list_samples.output.description,
        splits=branch(CONFIG.uses_folds, "<results>/split_patients/splits.csv"),
        shards=SHARD_FILES,
        samples=DATA.all_shards("<results>/make_samples/{shard}.samples.csv"),
        structure_agreement=DATA.all_shards(
            "<results>/make_samples/{shard}.structure_agreement.csv"
        ),
        dropped=DATA.all_shards("<results>/make_samples/{shard}.dropped.csv"),
    output:
        checks=report(
            "<results>/check_samples/checks.csv",
            caption="../report/captions/checks.rst",
            category="Data",
        ),
        volumes="<results>/check_samples/volumes.csv",
        samples="<results>/check_samples/samples.csv",
        structure_agreement="<results>/check_samples/structure_agreement.csv",
        dropped="<results>/check_samples/dropped.csv",
        grid="<results>/check_samples/grid.csv",
        fingerprint="<results>/check_samples/fingerprint.yaml",
        shortcuts="<results>/check_samples/shortcuts.json",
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
        script=script("check_samples"),
        code=step_code("check_samples", SOURCE_MODULE),
        optional=optional_inputs("splits"),
    shell:
        "python {params.script:q}"
        " --listed {input.listed:q}"
        " --left-out {input.left_out:q}"
        " --description {input.description:q}"
        " --shards {input.shards:q}"
        " --samples {input.samples:q}"
        " --structure-agreement {input.structure_agreement:q}"
        " --dropped {input.dropped:q}"
        " {params.optional}"
        " --out-checks {output.checks:q}"
        " --out-volumes {output.volumes:q}"
        " --out-samples {output.samples:q}"
        " --out-structure-agreement {output.structure_agreement:q}"
        " --out-dropped {output.dropped:q}"
        " --out-grid {output.grid:q}"
        " --out-fingerprint {output.fingerprint:q}"
        " --out-shortcuts {output.shortcuts:q}"
        " > {log:q} 2>&1"


rule accept_samples:
    """Stop the run if a data check failed, and keep the issues."""
    input:
        branch(SOURCE.refuses_losses, rules.require_samples.output.dropped),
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
        script=script("accept_samples"),
        code=step_code("accept_samples"),
    shell:
        "python {params.script:q}"
        " --checks {input.checks:q}"
        " --out-accepted {output.accepted:q}"
        " > {log:q} 2>&1"


checkpoint digest_samples:
    """Hash the samples and their split, so that training is only repeated if they change."""
    input:
        rules.accept_samples.output.accepted,
        splits="<results>/split_patients/splits.csv",
        shards=SHARD_FILES,
    output:
        digest="<results>/digest_samples/samples.sha256",
    log:
        "<logs>/digest_samples/digest_samples.log",
    benchmark:
        "<benchmarks>/digest_samples/digest_samples.tsv"
    priority: 15
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("digest_samples"),
        code=step_code("digest_samples"),
    shell:
        "python {params.script:q}"
        " --splits {input.splits:q}"
        " --shards {input.shards:q}"
        " --out-digest {output.digest:q}"
        " > {log:q} 2>&1"
