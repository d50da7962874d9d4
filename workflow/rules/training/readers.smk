# What the readers did: the original XML files, agreement, ratings.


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
        "../../../envs/quorum.yaml"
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
            caption="../../report/captions/agreement.rst",
            category="Readers",
        ),
        extremes="<results>/summarize_agreement/extremes.csv",
    log:
        "<logs>/summarize_agreement/summarize_agreement.log",
    benchmark:
        "<benchmarks>/summarize_agreement/summarize_agreement.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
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
        "../../../envs/quorum.yaml"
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
