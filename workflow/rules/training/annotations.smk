# The annotations of LIDC-IDRI's readers: series, contours, nodules. No images yet.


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
        "../../../envs/quorum.yaml"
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
        "../../../envs/quorum.yaml"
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
        "../../../envs/quorum.yaml"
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
