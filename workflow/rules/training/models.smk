# Plan, train, apply and score experiments; a run is one experiment, fold and seed.

RUN_OR_ENSEMBLE = r"fold\d+_seed\d+|ensemble"


rule plan_experiment:
    """Write an experiment's full settings: the train_model block with the experiment's changes."""
    input:
        fingerprint=RUNS.fingerprint,
    output:
        experiment="<results>/plan_experiment/{experiment}.yaml",
    log:
        "<logs>/plan_experiment/{experiment}.log",
    benchmark:
        "<benchmarks>/plan_experiment/{experiment}.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        script=script("plan_experiment"),
        code=step_code("plan_experiment"),
        optional=optional_inputs("fingerprint"),
        flags=RUNS.experiment_flag,
    shell:
        "python {params.script:q}"
        " {params.optional}"
        " --out-experiment {output.experiment:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule download_weights:
    """Download and check an experiment's starting weights, from the Hugging Face hub or a URL."""
    input:
        experiment=RUNS.plan_of_weights,
    output:
        weights="<results>/download_weights/{experiment}.weights",
    log:
        "<logs>/download_weights/{experiment}.log",
    benchmark:
        "<benchmarks>/download_weights/{experiment}.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        script=script("download_weights"),
        optional=optional_inputs("experiment"),
        flags=RUNS.published_weights_flags,
    shell:
        "python {params.script:q}"
        " {params.optional}"
        " --out-weights {output.weights:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule train_model:
    """Train one run, and record its history and provenance."""
    input:
        rules.accept_samples.output.accepted,
        RUNS.weights_of_needed_study,
        experiment=rules.plan_experiment.output.experiment,
        splits=rules.split_patients.output.splits,
        slices=RUNS.position_slices,
        start=RUNS.starting_model,
        shards=SHARD_FILES,
    output:
        model="<results>/train_model/{experiment}/fold{fold}_seed{seed}/model.pt",
        history="<results>/train_model/{experiment}/fold{fold}_seed{seed}/history.csv",
        record="<results>/train_model/{experiment}/fold{fold}_seed{seed}/record.json",
        tensorboard=directory(
            "<results>/train_model/{experiment}/fold{fold}_seed{seed}/tensorboard"
        ),
    log:
        "<logs>/train_model/{experiment}/fold{fold}_seed{seed}.log",
    benchmark:
        "<benchmarks>/train_model/{experiment}/fold{fold}_seed{seed}.tsv"
    priority: 20
    conda:
        "../../../envs/quorum.yaml"
    # Two threads take 0.58 of the time of one for a step of a U-Net of 16 channels.
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        # Measured: 1.8 GB and 16 minutes for 4,000 steps on 476 real nodules, 2 cores.
        mem_mb=RESOURCES.for_training(3500),
        runtime=SITE.runtime(240),
    params:
        script=script("train_model"),
        code=step_code("train_model"),
        weights=RUNS.digest_of_own_weights,
        optional=optional_inputs("slices", "start"),
        plugins=RUNS.plugins_code,
        python=python,
        hardware=hardware_flags,
        checkpoints=resolve("<results>/.checkpoints/{experiment}/fold{fold}_seed{seed}"),
        flags=as_flags(num_folds=CONFIG.split_patients.num_folds),
    # Only Python gets the SIGTERM: it writes a checkpoint, and tee keeps logging until it exits.
    shell:
        "trap '' TERM; {params.python} {params.script:q}"
        " --experiment {input.experiment:q}"
        " --splits {input.splits:q}"
        " --shards {input.shards:q}"
        " {params.optional}"
        " --out-model {output.model:q}"
        " --out-history {output.history:q}"
        " --out-record {output.record:q}"
        " --out-tensorboard {output.tensorboard:q}"
        " --checkpoints {params.checkpoints:q}"
        " --fold {wildcards.fold}"
        " --seed {wildcards.seed}"
        " --threads {threads}"
        " {params.hardware}"
        " {params.flags}"
        " 2>&1 | tee {log:q}"


rule predict_samples:
    """Predict the held-out fold with one run, or the test set with the ensemble of all runs."""
    input:
        experiment=rules.plan_experiment.output.experiment,
        models=RUNS.models_of,
        splits=rules.split_patients.output.splits,
        slices=RUNS.position_slices,
        shards=SHARD_FILES,
        frozen_plan=RUNS.frozen_plan,
    output:
        predictions="<results>/predict_samples/{experiment}/{run}.h5",
        left_out="<results>/predict_samples/{experiment}/{run}.left_out.csv",
    log:
        "<logs>/predict_samples/{experiment}/{run}.log",
    benchmark:
        "<benchmarks>/predict_samples/{experiment}/{run}.tsv"
    wildcard_constraints:
        run=RUN_OR_ENSEMBLE,
    conda:
        "../../../envs/quorum.yaml"
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        # Measured: 710 MB; 50 s per run for 113 real nodules on 2 cores, a network with 4 flips.
        mem_mb=RESOURCES.for_prediction(3000),
        runtime=SITE.runtime(120),
    params:
        script=script("predict_samples"),
        code=step_code("predict_samples"),
        optional=optional_inputs("slices", "frozen_plan"),
        plugins=RUNS.plugins_code,
        python=python,
        flags=as_flags(CONFIG.predict_samples),
    shell:
        "{params.python} {params.script:q}"
        " --experiment {input.experiment:q}"
        " --models {input.models:q}"
        " --splits {input.splits:q}"
        " --shards {input.shards:q}"
        " {params.optional}"
        " --out-predictions {output.predictions:q}"
        " --out-left-out {output.left_out:q}"
        " --threads {threads}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule score_other_tasks:
    """Score an experiment whose task isn't segmentation."""
    input:
        RUNS.scores_of_planned_network,
        experiment=rules.plan_experiment.output.experiment,
        models=RUNS.models_of,
        splits=rules.split_patients.output.splits,
        slices=RUNS.position_slices,
        masks=RUNS.masks_for_scoring,
        judges=RUNS.judge_models,
        rater=RUNS.rater_model,
        frozen_plan=RUNS.frozen_plan_if_opened,
        shards=SHARD_FILES,
    output:
        tables=directory("<results>/score_other_tasks/{experiment}"),
    log:
        "<logs>/score_other_tasks/{experiment}.log",
    benchmark:
        "<benchmarks>/score_other_tasks/{experiment}.tsv"
    conda:
        "../../../envs/quorum.yaml"
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        # Measured: 2.0 GB and 14 minutes of CPU to find nodules in 40 phantom lungs; 30 s to rate 72.
        mem_mb=RESOURCES.for_samples(4000, bytes_per_vox=15),
        runtime=SITE.runtime(240),
    params:
        script=script("score_other_tasks"),
        code=step_code("score_other_tasks"),
        optional=optional_inputs("slices", "rater", "frozen_plan"),
        plugins=RUNS.plugins_code,
        python=python,
        flags=as_flags(CONFIG.compare_experiments, access_log=ACCESS_LOG),
    shell:
        "{params.python} {params.script:q}"
        " --experiment {input.experiment:q}"
        " --models {input.models:q}"
        " --splits {input.splits:q}"
        " --masks {input.masks:q}"
        " --judges {input.judges:q}"
        " --shards {input.shards:q}"
        " {params.optional}"
        " --out-tables {output.tables:q}"
        " --threads {threads}"
        " {params.flags}"
        " > {log:q} 2>&1"


# Baselines need no GPU. With rules of their own, they don't get what a profile sets for networks.
use rule train_model as fit_baseline with:
    log:
        "<logs>/fit_baseline/{experiment}/fold{fold}_seed{seed}.log",
    benchmark:
        "<benchmarks>/fit_baseline/{experiment}/fold{fold}_seed{seed}.tsv"
    wildcard_constraints:
        experiment=one_of(BASELINES),
    resources:
        # Measured: 680 MB and 22 s for 476 real nodules.
        mem_mb=per_attempt(3500),
        runtime=SITE.runtime(60),


use rule predict_samples as predict_baseline with:
    log:
        "<logs>/predict_baseline/{experiment}/{run}.log",
    benchmark:
        "<benchmarks>/predict_baseline/{experiment}/{run}.tsv"
    wildcard_constraints:
        experiment=one_of(BASELINES),
        run=RUN_OR_ENSEMBLE,
    resources:
        mem_mb=per_attempt(3000),
        runtime=SITE.runtime(120),


ruleorder: fit_baseline > train_model
ruleorder: predict_baseline > predict_samples


rule list_runs:
    """List all runs with settings, hardware and outcome."""
    input:
        records=RUNS.all_runs("<results>/train_model/{run}/record.json", EXPERIMENTS),
    output:
        runs="<results>/list_runs/runs.csv",
        plans="<results>/list_runs/plans.csv",
    log:
        "<logs>/list_runs/list_runs.log",
    benchmark:
        "<benchmarks>/list_runs/list_runs.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        script=script("list_runs"),
        code=step_code("list_runs"),
    shell:
        "python {params.script:q}"
        " --records {input.records:q}"
        " --out-runs {output.runs:q}"
        " --out-plans {output.plans:q}"
        " > {log:q} 2>&1"
