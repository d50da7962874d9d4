# A copy of LIDC-IDRI that is already on your disk.


rule find_images:
    """Index your own image files: DICOM in any layout, or volumes listed in a CSV file."""
    input:
        series=rules.list_series.output.series,
    output:
        files="<results>/find_images/files.csv",
        unused="<results>/find_images/unused.csv",
    log:
        "<logs>/find_images/find_images.log",
    benchmark:
        "<benchmarks>/find_images/find_images.tsv"
    conda:
        "../../../envs/quorum.yaml"
    # One core reads 1,700 headers per second: 244,000 files in 2.5 minutes. Slow disks take longer,
    # but the threads wait in parallel. 236 MB for 1,064 files; a row takes under 1 kB.
    threads: 2
    resources:
        mem_mb=per_attempt(1500),
        runtime=SITE.runtime(60),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("find_images"),
        contents=DATA.source_files_digest,
        settings=as_flags(root=ROOT, volumes=SOURCE.volumes),
    shell:
        "python {params.scripts:q}/download/find_images.py {params.files} --threads {threads}"
        " {params.settings} > {log:q} 2>&1"
