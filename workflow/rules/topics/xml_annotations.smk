# LIDC-IDRI's original XML files, in place of pylidc's annotations.
XML_FILES = optional_path(CONFIG.read_annotations.xml, "read_annotations.xml", LIDC_PAGE)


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
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("read_xml"),
    shell:
        "python {params.scripts:q}/filter/read_xml.py {params.files} > {log:q} 2>&1"
