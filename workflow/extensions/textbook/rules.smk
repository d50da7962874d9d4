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
        script=script("learn_gates", Path(workflow.snakefile).parent),
        code=step_code("learn_gates"),
    shell:
        "python {params.script:q}"
        " --experiment {input.experiment:q}"
        " --out-gates {output.gates:q}"
        " > {log:q} 2>&1"


if "perceptron" in EXPERIMENTS:
    REPORT_TABLES.append(rules.learn_gates.output.gates)
