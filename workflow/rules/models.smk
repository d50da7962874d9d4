# Plan, train, apply and score experiments; a run is one experiment, fold and seed.


rule plan_experiment:
    """Write an experiment's full settings: the train_model block with the experiment's changes."""
    input:
        grid=images_grid,
    output:
        plan="<results>/plan_experiment/{experiment}.yaml",
    localrule: True
    params:
        settings=settings_json,
        diff=diff_json,
        consensus=config["consensus"],
        experiment="{experiment}",
    shell:
        RUN


rule train_model:
    """Train one run, and record its history and provenance."""
    input:
        rules.accept_samples.output.accepted,
        plan=rules.plan_experiment.output.plan,
        splits=rules.split_patients.output.splits,
        slices=position_slices,
        start=starting_model,
        shards=SHARD_FILES,
    output:
        model="<results>/train_model/{experiment}/fold{fold}_seed{seed}/model.pt",
        history="<results>/train_model/{experiment}/fold{fold}_seed{seed}/history.csv",
        record="<results>/train_model/{experiment}/fold{fold}_seed{seed}/record.json",
        tensorboard=directory(
            "<results>/train_model/{experiment}/fold{fold}_seed{seed}/tensorboard"
        ),
    priority: 20
    retries: 2
    # Two threads take 0.58 of the time of one for a step of a U-Net of 16 channels.
    threads: num_threads
    resources:
        # Measured: 1.8 GB and 16 minutes for 4,000 steps on 476 real nodules, 2 cores.
        mem_mb=grows(3500),
        runtime=grows(240),
        gpu=0,
    params:
        plugs_code,
        num_folds=config["split_patients"]["num_folds"],
        checkpoints=whole_path("<results>/.checkpoints/{experiment}/fold{fold}_seed{seed}"),
        devices=num_devices,
        nodes=num_nodes,
        fold="{fold}",
        seed="{seed}",
    # Only Python gets the SIGTERM: it writes a checkpoint, and tee keeps logging until it exits.
    shell:
        "trap '' TERM; {params.command} --memory-mb {resources.mem_mb} 2>&1 | tee {log}"


rule predict_samples:
    """Predict the held-out fold with one run, or the test set with the ensemble of all runs."""
    input:
        plan=rules.plan_experiment.output.plan,
        models=models_of,
        splits=rules.split_patients.output.splits,
        slices=position_slices,
        shards=SHARD_FILES,
        frozen_plan=frozen_plan,
    output:
        predictions="<results>/predict_samples/{experiment}/{run}.h5",
        gains="<results>/predict_samples/{experiment}/{run}.gains.csv",
    wildcard_constraints:
        run=r"fold\d+_seed\d+|ensemble",
    threads: num_threads
    resources:
        # Measured: 710 MB; 50 s per run for 113 real nodules on 2 cores, a network with 4 flips.
        mem_mb=grows(3000),
        runtime=grows(120),
        gpu=0,
    params:
        plugs_code,
        **config["predict_samples"],
    shell:
        RUN


rule score_experiment:
    """Score an experiment whose task isn't segmentation."""
    input:
        planned_look,
        plan=rules.plan_experiment.output.plan,
        models=models_of,
        splits=rules.split_patients.output.splits,
        slices=position_slices,
        outlines=outlines_seen,
        judges=judges,
        rater=rater,
        frozen_plan=opened_plan,
        shards=SHARD_FILES,
    output:
        tables=directory("<results>/score_experiment/{experiment}"),
    threads: num_threads
    resources:
        # Measured: 2.0 GB and 14 minutes of CPU to find nodules in 40 phantom lungs; 30 s to rate 72.
        mem_mb=grows(4000),
        runtime=grows(240),
        gpu=0,
    params:
        plugs_code,
        looks=whole_path("<results>/freeze_plan/looks"),
        resamples=config["compare_experiments"]["bootstrap_resamples"],
        seed=config["compare_experiments"]["seed"],
    shell:
        RUN


rule list_runs:
    """List all runs with settings, hardware and outcome, and the mean and spread per experiment."""
    input:
        records=all_runs("<results>/train_model/{run}/record.json", config["experiments"]),
    output:
        runs="<results>/list_runs/runs.csv",
        spread="<results>/list_runs/spread.csv",
    localrule: True
    shell:
        RUN
