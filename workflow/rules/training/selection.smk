# Select the cohort of LIDC-IDRI's nodules, and compare its readers.


rule select_nodules:
    """Keep the nodules that enough readers marked, and count those that each criterion drops."""
    input:
        nodules=rules.group_annotations.output.nodules,
        series=rules.list_series.output.series,
        slices=rules.list_series.output.slices,
        files=branch(IS_LOCAL, "<results>/find_images/files.csv"),
        splits=needed_input(STUDY, [CONFIG.select_nodules.held_out_in]),
    output:
        nodules="<results>/select_nodules/nodules.csv",
        attrition=report(
            "<results>/select_nodules/attrition.csv",
            caption="../../report/captions/attrition.rst",
            category="Cohort",
        ),
    log:
        "<logs>/select_nodules/select_nodules.log",
    benchmark:
        "<benchmarks>/select_nodules/select_nodules.tsv"
    priority: 1
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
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
        "../../../envs/quorum.yaml"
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
