# Choose the cases from their annotations, and divide them into shards. No image is needed yet.


rule list_series:
    """List the annotated CT series with size, licence and location in the public bucket."""
    output:
        series="<results>/list_series/series.csv",
        slices="<results>/list_series/slices.parquet",
    log:
        "<logs>/list_series/list_series.log",
    benchmark:
        "<benchmarks>/list_series/list_series.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("list_series"),
        code=step_code("list_series"),
        flags=as_flags(index=SOURCE.index),
    shell:
        "python {params.script:q}"
        " --out-series {output.series:q}"
        " --out-slices {output.slices:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule read_annotations:
    """Read every reader's contours and ratings, in pixel coordinates."""
    input:
        series=rules.list_series.output.series,
        xml_annotations=branch(IS_XML, "<results>/read_xml/annotations.csv"),
        xml_contours=branch(IS_XML, "<results>/read_xml/contours.parquet"),
    output:
        annotations="<results>/read_annotations/annotations.csv",
        contours="<results>/read_annotations/contours.parquet",
    log:
        "<logs>/read_annotations/read_annotations.log",
    benchmark:
        "<benchmarks>/read_annotations/read_annotations.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("read_annotations"),
        code=step_code("read_annotations"),
        optional=optional_inputs("xml_annotations", "xml_contours"),
    shell:
        "python {params.script:q}"
        " --series {input.series:q}"
        " {params.optional}"
        " --out-annotations {output.annotations:q}"
        " --out-contours {output.contours:q}"
        " > {log:q} 2>&1"


rule read_xml:
    """Read the sessions, contours and points of the original XML files."""
    input:
        xml=XML_FILES or [],
        series=rules.list_series.output.series,
        slices=rules.list_series.output.slices,
    output:
        annotations="<results>/read_xml/annotations.csv",
        contours="<results>/read_xml/contours.parquet",
        points="<results>/read_xml/points.csv",
        sessions="<results>/read_xml/sessions.csv",
        files="<results>/read_xml/files.csv",
        remarks="<results>/read_xml/remarks.csv",
    log:
        "<logs>/read_xml/read_xml.log",
    benchmark:
        "<benchmarks>/read_xml/read_xml.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("read_xml"),
        code=step_code("read_xml"),
    shell:
        "python {params.script:q}"
        " --xml {input.xml:q}"
        " --series {input.series:q}"
        " --slices {input.slices:q}"
        " --out-annotations {output.annotations:q}"
        " --out-contours {output.contours:q}"
        " --out-points {output.points:q}"
        " --out-sessions {output.sessions:q}"
        " --out-files {output.files:q}"
        " --out-remarks {output.remarks:q}"
        " > {log:q} 2>&1"


rule group_annotations:
    """Group the annotations of the same nodule."""
    input:
        series=rules.list_series.output.series,
        slices=rules.list_series.output.slices,
        annotations=rules.read_annotations.output.annotations,
        contours=rules.read_annotations.output.contours,
        sessions=branch(IS_XML, "<results>/read_xml/sessions.csv"),
        points=branch(IS_XML, "<results>/read_xml/points.csv"),
        overrides=config_file("config/overrides.csv"),
    output:
        nodules="<results>/group_annotations/nodules.csv",
        decisions="<results>/group_annotations/decisions.csv",
    log:
        "<logs>/group_annotations/group_annotations.log",
    benchmark:
        "<benchmarks>/group_annotations/group_annotations.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("group_annotations"),
        code=step_code("group_annotations"),
        optional=optional_inputs("sessions", "points", "overrides"),
        flags=as_flags(CONFIG.group_annotations),
    shell:
        "python {params.script:q}"
        " --series {input.series:q}"
        " --slices {input.slices:q}"
        " --annotations {input.annotations:q}"
        " --contours {input.contours:q}"
        " {params.optional}"
        " --out-nodules {output.nodules:q}"
        " --out-decisions {output.decisions:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule select_nodules:
    """Keep the nodules that enough readers marked, and count those that each criterion drops."""
    input:
        nodules=rules.group_annotations.output.nodules,
        series=rules.list_series.output.series,
        slices=rules.list_series.output.slices,
        files=branch(IS_LOCAL, "<results>/find_images/files.csv"),
        splits=DATA.held_out_splits,
    output:
        nodules="<results>/select_nodules/nodules.csv",
        attrition=report(
            "<results>/select_nodules/attrition.csv",
            caption="../report/captions/attrition.rst",
            category="Cohort",
        ),
    log:
        "<logs>/select_nodules/select_nodules.log",
    benchmark:
        "<benchmarks>/select_nodules/select_nodules.tsv"
    priority: 1
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("select_nodules"),
        code=step_code("select_nodules"),
        optional=optional_inputs("files", "splits"),
        flags=as_flags(CONFIG.select_nodules),
    shell:
        "python {params.script:q}"
        " --nodules {input.nodules:q}"
        " --series {input.series:q}"
        " --slices {input.slices:q}"
        " {params.optional}"
        " --out-nodules {output.nodules:q}"
        " --out-attrition {output.attrition:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule measure_agreement:
    """Measure how well the readers of each nodule agree, on the native grid."""
    input:
        nodules=rules.select_nodules.output.nodules,
        series=rules.list_series.output.series,
        slices=rules.list_series.output.slices,
        contours=rules.read_annotations.output.contours,
    output:
        agreement="<results>/measure_agreement/agreement.csv",
    log:
        "<logs>/measure_agreement/measure_agreement.log",
    benchmark:
        "<benchmarks>/measure_agreement/measure_agreement.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    threads: 1
    params:
        script=script("measure_agreement"),
        code=step_code("measure_agreement"),
    shell:
        "python {params.script:q}"
        " --nodules {input.nodules:q}"
        " --series {input.series:q}"
        " --slices {input.slices:q}"
        " --contours {input.contours:q}"
        " --out-agreement {output.agreement:q}"
        " --threads {threads}"
        " > {log:q} 2>&1"


rule summarize_agreement:
    """Summarise how well readers agree on masks, detection, ratings and size."""
    input:
        nodules=rules.select_nodules.output.nodules,
        all_nodules=rules.group_annotations.output.nodules,
        agreement=rules.measure_agreement.output.agreement,
        annotations=rules.read_annotations.output.annotations,
        contours=rules.read_annotations.output.contours,
        series=rules.list_series.output.series,
    output:
        summary=report(
            "<results>/summarize_agreement/summary.csv",
            caption="../report/captions/agreement.rst",
            category="Readers",
        ),
        extremes="<results>/summarize_agreement/extremes.csv",
    log:
        "<logs>/summarize_agreement/summarize_agreement.log",
    benchmark:
        "<benchmarks>/summarize_agreement/summarize_agreement.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("summarize_agreement"),
        code=step_code("summarize_agreement"),
    shell:
        "python {params.script:q}"
        " --nodules {input.nodules:q}"
        " --all-nodules {input.all_nodules:q}"
        " --agreement {input.agreement:q}"
        " --annotations {input.annotations:q}"
        " --contours {input.contours:q}"
        " --series {input.series:q}"
        " --out-summary {output.summary:q}"
        " --out-extremes {output.extremes:q}"
        " > {log:q} 2>&1"


rule label_malignancy:
    """Label nodules by suspicion of malignancy, with each rule found in the literature."""
    input:
        nodules=rules.select_nodules.output.nodules,
        diagnosis=DIAGNOSES or [],
    output:
        labels="<results>/label_malignancy/labels.csv",
        counts="<results>/label_malignancy/label_counts.csv",
        diagnoses="<results>/label_malignancy/diagnoses.csv",
    log:
        "<logs>/label_malignancy/label_malignancy.log",
    benchmark:
        "<benchmarks>/label_malignancy/label_malignancy.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("label_malignancy"),
        code=step_code("label_malignancy"),
        optional=optional_inputs("diagnosis"),
    shell:
        "python {params.script:q}"
        " --nodules {input.nodules:q}"
        " {params.optional}"
        " --out-labels {output.labels:q}"
        " --out-counts {output.counts:q}"
        " --out-diagnoses {output.diagnoses:q}"
        " > {log:q} 2>&1"


READS_NO_IMAGES = COLLECTION or (CONFIG.make_samples.shape_vox and SOURCE.kind != "folder")


rule list_samples:
    """List the samples of the data set, with all that is needed to make them."""
    input:
        DATA.folders_of_other_studies,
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
        "../../envs/quorum.yaml"
    # Images that are yet to come have no headers to read.
    threads: 1 if SERIES_RULE else RESOURCES.listing_threads()
    resources:
        # Measured: 300 MB and 2 s for the 897 nodules of LIDC-IDRI.
        # Whole images are read before their size is known; one of 512 x 512 x 600 takes up to 5 GB.
        mem_mb=RESOURCES.for_listing(2000 if READS_NO_IMAGES else 8000),
        runtime=SITE.runtime(60, RESOURCES.listing_minutes),
    params:
        script=script("list_samples"),
        code=step_code("list_samples", SOURCE_MODULE),
        files=DATA.source_files_digest,
        flags=as_flags(
            CONFIG.make_samples,
            source=SOURCE,
            budget=None if CONFIG.make_samples.spacing_mm else CONFIG.train_model.budget,
            has_linear_probe=bool(RUNS.linear_probes),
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
        shards=SHARD_LISTS,
        summary="<results>/plan_shards/shards.csv",
    log:
        "<logs>/plan_shards/plan_shards.log",
    benchmark:
        "<benchmarks>/plan_shards/plan_shards.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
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
