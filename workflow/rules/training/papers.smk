# Reproduce published figures by each paper's own protocol. A paper is a file in config/papers.


rule run_paper:
    """Follow a paper's protocol: its cohort, its split, its model and its metric."""
    input:
        unpack(PAPERS.paper_inputs),
    output:
        measurements="<results>/run_paper/{paper}.csv",
    log:
        "<logs>/run_paper/{paper}.log",
    benchmark:
        "<benchmarks>/run_paper/{paper}.tsv"
    conda:
        "../../../envs/quorum.yaml"
    resources:
        mem_mb=per_attempt(2000),
        runtime=SITE.runtime(30),
    params:
        python=python,
        checkpoints=resolve("<results>/.checkpoints/run_paper/{paper}"),
        script=script("run_paper"),
        code=PAPERS.protocol_code,
        optional=optional_inputs("series", "slices", "annotations", "contours", "nodules", "files"),
        study=PAPERS.paper_study_flag,
        flags=PAPERS.protocol_flag,
    shell:
        "{params.python} {params.script:q}"
        " {params.optional}"
        " {params.study}"
        " --checkpoints {params.checkpoints:q}"
        " --out-measurements {output.measurements:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


# With a rule of their own, only the papers that train a network get a profile's GPUs.
use rule run_paper as train_paper_network with:
    log:
        "<logs>/train_paper_network/{paper}.log",
    benchmark:
        "<benchmarks>/train_paper_network/{paper}.tsv"
    wildcard_constraints:
        paper=one_of(PAPERS.papers_with_networks()),
    threads: 2
    resources:
        **ON_GPU,
        mem_mb=per_attempt(8000),
        runtime=SITE.runtime(480),


ruleorder: train_paper_network > run_paper


rule reproduce_papers:
    """Put our numbers beside the published ones, and show what these hide."""
    input:
        papers=local(PAPERS.paper_files()),
        measurements=PAPERS.paper_measurements,
        published=local(PAPERS.context_files()),
    output:
        results="<results>/reproduce_papers/results.csv",
        caveats="<results>/reproduce_papers/caveats.csv",
        page="<results>/reproduce_papers/index.html",
    log:
        "<logs>/reproduce_papers/reproduce_papers.log",
    benchmark:
        "<benchmarks>/reproduce_papers/reproduce_papers.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        script=script("reproduce_papers"),
        code=step_code("reproduce_papers"),
        templates=files_digest(THEME, REPORT_TEMPLATES / "reproductions"),
    shell:
        "python {params.script:q}"
        " --papers {input.papers:q}"
        " --measurements {input.measurements:q}"
        " --published {input.published:q}"
        " --out-results {output.results:q}"
        " --out-caveats {output.caveats:q}"
        " --out-page {output.page:q}"
        " 2>&1 | tee {log:q}"
