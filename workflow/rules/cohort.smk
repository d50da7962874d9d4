# Select the cohort of LIDC-IDRI's nodules, and compare its readers.


rule select_nodules:
    """Select the cohort and count the nodules that each criterion drops."""
    input:
        nodules=rules.group_annotations.output.nodules,
        series=rules.list_series.output.series,
        slices=rules.list_series.output.slices,
        files=branch(IS_LOCAL, "<results>/find_images/files.csv"),
        splits=config["select_nodules"]["held_out_in"] or [],
    output:
        nodules="<results>/select_nodules/nodules.csv",
        attrition=report(
            "<results>/select_nodules/attrition.csv",
            caption=caption("attrition"),
            category="Cohort",
        ),
    priority: 1
    localrule: True
    params:
        criteria=json.dumps(config["select_nodules"], sort_keys=True),
    shell:
        RUN


rule compare_readers:
    """Measure how well the readers of each nodule agree, on the native grid."""
    input:
        nodules=rules.select_nodules.output.nodules,
        series=rules.list_series.output.series,
        slices=rules.list_series.output.slices,
        contours=rules.read_annotations.output.contours,
    output:
        agreement="<results>/compare_readers/agreement.csv",
    localrule: True
    threads: 1
    shell:
        RUN
