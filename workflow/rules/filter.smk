# Choose the cases from their annotations, and divide them into shards. No image is needed yet.
from quorum.data.samples.expected_size import stored_mb


rule list_series:
    """List the annotated CT series with size, licence and location in the public bucket."""
    input:
        RECORDS,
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
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("list_series"),
        settings=as_flags(index=SOURCE.index),
    shell:
        "python {params.scripts:q}/filter/list_series.py {params.files} {params.settings}"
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
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("read_annotations"),
    shell:
        "python {params.scripts:q}/filter/read_annotations.py {params.files} > {log:q} 2>&1"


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
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("group_annotations"),
        settings=as_flags(CONFIG.group_annotations),
    shell:
        "python {params.scripts:q}/filter/group_annotations.py {params.files} {params.settings}"
        " > {log:q} 2>&1"


rule select_nodules:
    """Keep the nodules that enough readers marked, and count those that each criterion drops."""
    input:
        DATA.tables_of_decisions,
        nodules=rules.group_annotations.output.nodules,
        series=rules.list_series.output.series,
        slices=rules.list_series.output.slices,
        files=branch(IS_LOCAL, "<results>/find_images/files.csv"),
        splits=DATA.held_out_splits,
        annotations=branch(
            bool(CONFIG.select_nodules.review), rules.read_annotations.output.annotations
        ),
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
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("select_nodules"),
        settings=as_flags(CONFIG.select_nodules),
    shell:
        "python {params.scripts:q}/filter/select_nodules.py {params.files} {params.settings}"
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
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("measure_agreement"),
    shell:
        "python {params.scripts:q}/filter/measure_agreement.py {params.files} --threads {threads}"
        " > {log:q} 2>&1"


rule summarize_agreement:
    """Summarise how well readers agree on masks, detection, ratings and size."""
    input:
        nodules=rules.select_nodules.output.nodules,
        all_nodules=rules.group_annotations.output.nodules,
        agreement=rules.measure_agreement.output.agreement,
        annotations=rules.read_annotations.output.annotations,
        series=rules.list_series.output.series,
    output:
        summary=report(
            "<results>/summarize_agreement/summary.csv",
            caption="../report/captions/agreement.rst",
            category="Readers",
        ),
    log:
        "<logs>/summarize_agreement/summarize_agreement.log",
    benchmark:
        "<benchmarks>/summarize_agreement/summarize_agreement.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("summarize_agreement"),
    shell:
        "python {params.scripts:q}/filter/summarize_agreement.py {params.files} > {log:q} 2>&1"


DIAGNOSES = optional_path(
    CONFIG.label_malignancy.diagnosis, "label_malignancy.diagnosis", LIDC_PAGE
)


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
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("label_malignancy"),
    shell:
        "python {params.scripts:q}/filter/label_malignancy.py {params.files} > {log:q} 2>&1"


LISTING_TABLES = [f"<results>/{path}" for path in SOURCE.listing_tables.values()]
READS_NO_IMAGES = COLLECTION or (CONFIG.make_samples.shape_vox and SOURCE.kind != "folder")


rule list_samples:
    """List the samples of the data set, with all that is needed to make them."""
    input:
        RECORDS,
        DATA.folders_of_other_studies,
        tables=[*LISTING_TABLES, *branch(COLLECTION, [SERIES_INDEX])],
    output:
        samples="<results>/list_samples/samples.parquet",
        dropped="<results>/list_samples/dropped.csv",
        description="<results>/list_samples/description.json",
        names="<results>/list_samples/names.csv",
        summary="<results>/list_samples/quorum.yaml",
        statement="<results>/list_samples/statement.json",
        review=branch(SOURCE.kind == "folder", "<results>/list_samples/review.csv"),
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
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("list_samples", SOURCE_MODULE),
        contents=DATA.source_files_digest,
        settings=as_flags(
            CONFIG.make_samples,
            source=SOURCE,
            budget=None if CONFIG.make_samples.spacing_mm else CONFIG.train_model.budget,
            has_linear_probe=bool(RUNS.linear_probes),
        ),
    shell:
        "python {params.scripts:q}/filter/list_samples.py {params.files} --threads {threads}"
        " {params.settings} > {log:q} 2>&1"


# The samples stay when their images are deleted, so a download's budget has to hold them too.
SAMPLE_MB = stored_mb(SOURCE, SAMPLE_VOXELS) if SERIES_RULE else 0


rule plan_shards:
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
        "../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("plan_shards"),
        settings=as_flags(CONFIG.plan_shards, sample_mb=SAMPLE_MB),
    shell:
        "python {params.scripts:q}/filter/plan_shards.py {params.files} {params.settings}"
        " > {log:q} 2>&1"
