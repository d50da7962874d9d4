from quorum_generation.tasks.generation import NoduleGeneratorConfig


rule cut_out_nodules:
    """Write each nodule as a small volume with a mask, to be pasted into lungs."""
    input:
        rules.accept_samples.output.accepted,
        shards=SHARD_FILES,
        splits=rules.split_patients.output.splits,
    output:
        volumes=directory("<results>/cut_out_nodules/volumes"),
    log:
        "<logs>/cut_out_nodules/cut_out_nodules.log",
    benchmark:
        "<benchmarks>/cut_out_nodules/cut_out_nodules.tsv"
    conda:
        "../../../envs/quorum.yaml"
    resources:
        mem_mb=per_attempt(1200),
        runtime=SITE.runtime(20),
    params:
        scripts=scripts_beside(workflow.snakefile),
        files=file_flags,
        code=step_code("cut_out_nodules"),
    shell:
        "python {params.scripts:q}/cut_out_nodules.py {params.files} > {log:q} 2>&1"


rule generate_nodules:
    """Generate volumes of nodules that no patient had, for the data set pasted_nodules."""
    input:
        model="<results>/train_model/{experiment}/{run}/model.pt",
        shards=SHARD_FILES,
    output:
        volumes=directory("<results>/generate_nodules/{experiment}/{run}"),
    log:
        "<logs>/generate_nodules/{experiment}/{run}.log",
    benchmark:
        "<benchmarks>/generate_nodules/{experiment}/{run}.tsv"
    wildcard_constraints:
        run=r"fold\d+_seed\d+",
    conda:
        "../../../envs/quorum.yaml"
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        mem_mb=per_attempt(3000),
        runtime=SITE.runtime(60),
    params:
        scripts=scripts_beside(workflow.snakefile),
        files=file_flags,
        code=step_code("generate_nodules"),
        plugins=RUNS.plugins_code,
        python=python,
    shell:
        "{params.python} {params.scripts:q}/generate_nodules.py {params.files} --threads {threads}"
        " > {log:q} 2>&1"


GENERATORS = [
    name for name in EXPERIMENTS if isinstance(RUNS.settings_of(name).task, NoduleGeneratorConfig)
]
REPORT_TABLES += RUNS.all_runs("<results>/generate_nodules/{run}", GENERATORS)
if GENERATORS:
    # The data set pasted_nodules takes real nodules too.
    EXTENSION_TARGETS.append(rules.cut_out_nodules.output.volumes)
