rule learn_gates:
    """Train a perceptron on each logic gate."""
    input:
        experiment="<results>/plan_experiment/gates.yaml",
    output:
        gates="<results>/learn_gates/gates.csv",
    log:
        "<logs>/learn_gates/learn_gates.log",
    benchmark:
        "<benchmarks>/learn_gates/learn_gates.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        scripts=scripts_beside(workflow.snakefile),
        files=file_flags,
        code=step_code("learn_gates"),
    shell:
        "python {params.scripts:q}/learn_gates.py {params.files} > {log:q} 2>&1"


if "perceptron" in EXPERIMENTS:
    REPORT_TABLES.append(rules.learn_gates.output.gates)
