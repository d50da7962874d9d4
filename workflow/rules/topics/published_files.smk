# Data sets and papers' files that are published as archives.


rule download_files:
    """Download the files of the data set or of a paper, or take them from a copy, and verify them."""
    input:
        RECORDS,
    output:
        folder=directory("<results>/download_files/{publication}"),
    log:
        "<logs>/download_files/{publication}.log",
    benchmark:
        "<benchmarks>/download_files/{publication}.tsv"
    wildcard_constraints:
        publication=r"\w+",
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        # No digest of the code: the checksums say what the folder holds, whatever its origin.
        scripts=SCRIPTS,
        files=file_flags,
        settings=DATA.published_files_flag,
        local_copy=untracked(DATA.local_copy_flags),
    shell:
        "python {params.scripts:q}/download/download_files.py {params.files} {params.local_copy}"
        " {params.settings} > {log:q} 2>&1"
