# Read a cohort's chest CTs with trained models, shard by shard, and sort the patients by urgency.


checkpoint list_scans:
    """List a cohort's series, choose those to read, and put the new ones into new shards."""
    input:
        series=branch(SCAN_LIST, SCAN_LIST),
    output:
        series="<results>/list_scans/series.parquet",
        unused="<results>/list_scans/unused.csv",
        assignment="<results>/list_scans/assignment.json",
    log:
        "<logs>/list_scans/list_scans.log",
    benchmark:
        "<benchmarks>/list_scans/list_scans.tsv"
    conda:
        "../../envs/quorum.yaml"
    threads: 2
    resources:
        # Only the headers of new files are read: 1 ms of CPU each.
        mem_mb=per_attempt(4000),
        runtime=SITE.runtime(240),
    params:
        script=script("list_scans"),
        code=step_code("list_scans"),
        files=SCANS.scan_files_digest,
        optional=optional_inputs("series"),
        flags=as_flags(
            folder=SCAN_FOLDER,
            collection=CONFIG.list_scans.collection,
            index=SOURCE.index,
            scans_per_shard=CONFIG.list_scans.scans_per_shard,
            kept=resolve("<results>/list_scans"),
        ),
    shell:
        "python {params.script:q}"
        " {params.optional}"
        " --out-series {output.series:q}"
        " --out-unused {output.unused:q}"
        " --out-assignment {output.assignment:q}"
        " --threads {threads}"
        " {params.flags}"
        " > {log:q} 2>&1"


# Frozen: another command, param or input would download deleted scans again. See CONTRIBUTING.md.
rule download_scans:
    """Download and verify one shard of public series."""
    input:
        scans="<results>/list_scans/scans/{digest}.json",
    output:
        folder=DATA.unless_kept(directory("<results>/download_scans/{digest}")),
    log:
        "<logs>/download_scans/{digest}.log",
    benchmark:
        "<benchmarks>/download_scans/{digest}.tsv"
    # Compute nodes may have no network.
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    resources:
        mem_mb=per_attempt(1000),
        runtime=SITE.runtime(240),
        image_share=SCAN_SHARE,
        download_share=SHARD_SHARE,
    params:
        script=script("download_scans"),
        flags=as_flags(source="idc", partial=resolve("<results>/.partial")),
        server=untracked_flags(endpoint=SOURCE.endpoint),
    shell:
        "python {params.script:q}"
        " --scans {input.scans:q}"
        " --out-folder {output.folder:q}"
        " {params.server}"
        " {params.flags}"
        " > {log:q} 2>&1"


# Frozen: another command, param or input would download deleted scans again. See CONTRIBUTING.md.
rule read_scans:
    """Find, segment, measure and rate the nodules in one shard's scans."""
    input:
        scans="<results>/list_scans/scans/{digest}.json",
        downloads=branch(CONFIG.list_scans.is_public, rules.download_scans.output.folder),
    output:
        folder=directory("<results>/read_scans/{digest}"),
    log:
        "<logs>/read_scans/{digest}.log",
    benchmark:
        "<benchmarks>/read_scans/{digest}.tsv"
    priority: 10
    conda:
        "../../envs/quorum.yaml"
    resources:
        image_share=SCAN_SHARE,
        # One scan at a time. Measured on 200 scans of up to 484 slices: 2,000 MB, 5 s of CPU each.
        mem_mb=per_attempt(4000),
        runtime=SITE.runtime(10 + 3 * CONFIG.list_scans.scans_per_shard),
        gpu_share=GPU_SHARE,
    params:
        script=script("read_scans"),
        code=SCANS.reading_code(),
        models=SCANS.reading_models_digest,
        python=python,
        optional=optional_inputs("downloads"),
        flags=as_flags(CONFIG.read_scans),
        root=untracked_flags(folder=SCAN_FOLDER),
    shell:
        "{params.python} {params.script:q}"
        " --scans {input.scans:q}"
        " {params.optional}"
        " {params.root}"
        " --out-folder {output.folder:q}"
        " --threads {threads}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule follow_nodules:
    """Match the nodules of one shard's patients over all their scans."""
    input:
        patients="<results>/list_scans/patients/{digest}.json",
        readings=SCANS.readings_of_patients,
    output:
        timelines="<results>/follow_nodules/{digest}.parquet",
        scans="<results>/follow_nodules/{digest}.scans.parquet",
    log:
        "<logs>/follow_nodules/{digest}.log",
    benchmark:
        "<benchmarks>/follow_nodules/{digest}.tsv"
    conda:
        "../../envs/quorum.yaml"
    resources:
        mem_mb=per_attempt(3000),
        runtime=SITE.runtime(120),
    params:
        script=script("follow_nodules"),
        code=step_code("follow_nodules"),
        flags=as_flags(CONFIG.read_scans),
    shell:
        "python {params.script:q}"
        " --patients {input.patients:q}"
        " --readings {input.readings:q}"
        " --out-timelines {output.timelines:q}"
        " --out-scans {output.scans:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule collect_scans:
    """Collect all shards' results in tables of scans, findings and timelines."""
    input:
        readings=SCANS.all_readings,
        followed=SCANS.all_timelines,
        series=rules.list_scans.output.series,
        assignment=rules.list_scans.output.assignment,
    output:
        scans="<results>/collect_scans/scans.csv",
        findings="<results>/collect_scans/findings.csv",
        details="<results>/collect_scans/details.csv",
        timelines="<results>/collect_scans/timelines.csv",
    log:
        "<logs>/collect_scans/collect_scans.log",
    benchmark:
        "<benchmarks>/collect_scans/collect_scans.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("collect_scans"),
        code=step_code("collect_scans"),
        # Thousands of shards would be too many for a command line.
        flags=as_flags(
            readings=resolve("<results>/read_scans"),
            followed=resolve("<results>/follow_nodules"),
        ),
    shell:
        "python {params.script:q}"
        " --series {input.series:q}"
        " --assignment {input.assignment:q}"
        " --out-scans {output.scans:q}"
        " --out-findings {output.findings:q}"
        " --out-details {output.details:q}"
        " --out-timelines {output.timelines:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule write_worklist:
    """Write the page of all patients by urgency, with their key images."""
    input:
        readings=SCANS.all_readings,
        series=rules.list_scans.output.series,
        assignment=rules.list_scans.output.assignment,
        scans=rules.collect_scans.output.scans,
        findings=rules.collect_scans.output.details,
        timelines=rules.collect_scans.output.timelines,
    output:
        page=directory("<results>/write_worklist/page"),
        patients="<results>/write_worklist/patients.csv",
    log:
        "<logs>/write_worklist/write_worklist.log",
    benchmark:
        "<benchmarks>/write_worklist/write_worklist.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("write_worklist"),
        code=step_code("write_worklist"),
        templates=files_digest(WORKLIST_TEMPLATES),
        flags=as_flags(
            CONFIG.write_worklist,
            results=resolve("<results>"),
        ),
    shell:
        "python {params.script:q}"
        " --series {input.series:q}"
        " --assignment {input.assignment:q}"
        " --scans {input.scans:q}"
        " --findings {input.findings:q}"
        " --timelines {input.timelines:q}"
        " --out-page {output.page:q}"
        " --out-patients {output.patients:q}"
        " {params.flags}"
        " > {log:q} 2>&1"
