# Reproduce the tables of the papers in config/papers.
from quorum.jobs.inputs.papers import PaperRuleInputs

PAPERS = PaperRuleInputs(STUDY)


rule run_paper:
    """Follow a paper's protocol: its cohort, its split, its model and its metric."""
    input:
        RECORDS,
        PAPERS.study_outputs,
        files=branch(PAPERS.has_files, "<results>/download_files/{paper}"),
        series=branch(PAPERS.needs_annotations, rules.list_series.output.series),
        slices=branch(PAPERS.needs_annotations, rules.list_series.output.slices),
        annotations=branch(PAPERS.needs_annotations, rules.read_annotations.output.annotations),
        contours=branch(PAPERS.needs_annotations, rules.read_annotations.output.contours),
        nodules=branch(PAPERS.needs_annotations, rules.group_annotations.output.nodules),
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
        scripts=SCRIPTS,
        files=file_flags,
        code=PAPERS.protocol_code,
        store=SAVED_MODELS,
        study=PAPERS.paper_study_flag,
        settings=PAPERS.protocol_flag,
    shell:
        "{params.python} {params.scripts:q}/evaluate/run_paper.py {params.files} {params.study}"
        " --checkpoints {params.checkpoints:q} --saved-models {params.store:q} {params.settings}"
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
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("reproduce_papers"),
        templates=files_digest(THEME, REPORT_TEMPLATES / "reproductions"),
    shell:
        "python {params.scripts:q}/evaluate/reproduce_papers.py {params.files} 2>&1 | tee {log:q}"
