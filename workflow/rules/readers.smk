# What the readers did: the original XML files, nodule counts, agreement, ratings.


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


rule compare_sources:
    """Compare the XML's annotations with pylidc's, one by one."""
    input:
        annotations=rules.read_xml.output.annotations,
        contours=rules.read_xml.output.contours,
        remarks=rules.read_xml.output.remarks,
    output:
        matches="<results>/compare_sources/matches.csv",
    log:
        "<logs>/compare_sources/compare_sources.log",
    benchmark:
        "<benchmarks>/compare_sources/compare_sources.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("compare_sources"),
        code=step_code("compare_sources"),
    shell:
        "python {params.script:q}"
        " --annotations {input.annotations:q}"
        " --contours {input.contours:q}"
        " --remarks {input.remarks:q}"
        " --out-matches {output.matches:q}"
        " > {log:q} 2>&1"


rule count_nodules:
    """Reproduce each published nodule count, step by step."""
    input:
        series=rules.list_series.output.series,
        slices=rules.list_series.output.slices,
        published=config_file("config/published/counts.yaml"),
        overrides=config_file("config/overrides.csv"),
        annotations=branch(XML_FILES, rules.read_xml.output.annotations),
        contours=branch(XML_FILES, rules.read_xml.output.contours),
        points=branch(XML_FILES, rules.read_xml.output.points),
        sessions=branch(XML_FILES, rules.read_xml.output.sessions),
        files=branch(XML_FILES, rules.read_xml.output.files),
        matches=branch(XML_FILES, rules.compare_sources.output.matches),
        pylidc_annotations=branch(not IS_XML, rules.read_annotations.output.annotations),
        pylidc_contours=branch(not IS_XML, rules.read_annotations.output.contours),
        pylidc_nodules=branch(
            not IS_XML and CONFIG.group_annotations.method == "pylidc",
            rules.group_annotations.output.nodules,
        ),
    output:
        funnel="<results>/count_nodules/funnel.csv",
        four_readers="<results>/count_nodules/four_readers.csv",
    log:
        "<logs>/count_nodules/count_nodules.log",
    benchmark:
        "<benchmarks>/count_nodules/count_nodules.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("count_nodules"),
        code=step_code("count_nodules"),
        optional=optional_inputs(
            "overrides",
            "annotations",
            "contours",
            "points",
            "sessions",
            "files",
            "matches",
            "pylidc_annotations",
            "pylidc_contours",
            "pylidc_nodules",
        ),
    shell:
        "python {params.script:q}"
        " --series {input.series:q}"
        " --slices {input.slices:q}"
        " --published {input.published:q}"
        " {params.optional}"
        " --out-funnel {output.funnel:q}"
        " --out-four-readers {output.four_readers:q}"
        " > {log:q} 2>&1"


rule summarize_agreement:
    """Summarise how well readers agree on masks, detection, ratings and size."""
    input:
        nodules=rules.select_nodules.output.nodules,
        all_nodules=rules.group_annotations.output.nodules,
        agreement=rules.compare_readers.output.agreement,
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
        flags=as_flags(CONFIG.summarize_agreement),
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
        " {params.flags}"
        " > {log:q} 2>&1"


rule compare_ratings:
    """Check whether lobulation and spiculation were rated on inverted scales in early cases."""
    input:
        annotations=rules.read_annotations.output.annotations,
        nodules=rules.group_annotations.output.nodules,
    output:
        cases="<results>/compare_ratings/cases.csv",
        summary="<results>/compare_ratings/summary.csv",
    log:
        "<logs>/compare_ratings/compare_ratings.log",
    benchmark:
        "<benchmarks>/compare_ratings/compare_ratings.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("compare_ratings"),
        code=step_code("compare_ratings"),
        flags=as_flags(CONFIG.summarize_agreement),
    shell:
        "python {params.script:q}"
        " --annotations {input.annotations:q}"
        " --nodules {input.nodules:q}"
        " --out-cases {output.cases:q}"
        " --out-summary {output.summary:q}"
        " {params.flags}"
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
