# Split the patients, plan each experiment, and train it for each fold and seed.
from quorum.jobs.params import hardware_flags


rule split_patients:
    """Split patients into a locked test set and balanced folds."""
    input:
        optional_path(CONFIG.split_patients.from_file, "split_patients.from_file") or [],
        samples=rules.list_samples.output.samples,
        earlier_records=STUDY.earlier.records if STUDY.earlier else [],
        earlier_assignments=(STUDY.earlier and STUDY.earlier.assignments) or [],
    output:
        splits="<results>/split_patients/splits.csv",
        nnunet_splits="<results>/split_patients/splits_final.json",
    log:
        "<logs>/split_patients/split_patients.log",
    benchmark:
        "<benchmarks>/split_patients/split_patients.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("split_patients"),
        # It isn't declared as an output, because Snakemake deletes those before each job.
        assignments=resolve("<results>/split_patients/assignments.json"),
        # As inputs, these would let another study's run repeat this one's.
        others=untracked(DATA.other_splits_flag),
        folds=untracked_flags(needs_folds=bool(CONFIG.run_folds or RUNS.scored)),
        settings=as_flags(
            CONFIG.split_patients, holds_out_only_earlier=STUDY.holds_out_only_earlier
        ),
    shell:
        "python {params.scripts:q}/train/split_patients.py {params.files}"
        " --out-assignments {params.assignments:q} {params.others} {params.folds} {params.settings}"
        " > {log:q} 2>&1"


rule plan_experiment:
    """Write an experiment's full settings: the train_model block with the experiment's changes."""
    input:
        RECORDS,
        fingerprint=RUNS.fingerprint,
        recipe=RUNS.plan_of_recipe,
        shards=branch(RUNS.has_transforms, SHARD_FILES),
        splits=branch(RUNS.has_transforms, rules.split_patients.output.splits),
    output:
        experiment="<results>/plan_experiment/{experiment}.yaml",
    log:
        "<logs>/plan_experiment/{experiment}.log",
    benchmark:
        "<benchmarks>/plan_experiment/{experiment}.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("plan_experiment"),
        user_code=RUNS.user_code,
        settings=RUNS.experiment_flag,
    shell:
        "python {params.scripts:q}/train/plan_experiment.py {params.files} {params.settings}"
        " > {log:q} 2>&1"


rule train_model:
    """Train one run, or restore it from the store, with its history and provenance."""
    input:
        rules.accept_samples.output.accepted,
        experiment=rules.plan_experiment.output.experiment,
        splits=rules.split_patients.output.splits,
        duplicates=rules.check_samples.output.duplicates,
        names=branch(SOURCE.has_private_names, rules.list_samples.output.names),
        slices=RUNS.position_slices,
        features=RUNS.features,
        start=RUNS.starting_model,
        shards=SHARD_FILES,
        consensus_files=CONSENSUS_FILES,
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
        "../../envs/quorum.yaml"
    # Two threads take 0.58 of the time of one for a step of a U-Net of 16 channels.
    threads: SITE.training_threads(RESOURCES.threads)
    resources:
        **SITE.gpu_resources(),
        gpu_share=RESOURCES.gpu_share if RESOURCES.num_cores else GPU_SHARE,
        # Measured: 1.8 GB and 16 minutes for 4,000 steps on 476 real nodules, 2 cores.
        mem_mb=SITE.training_memory(RESOURCES.for_training(3500)),
        runtime=SITE.training_runtime(RESOURCES.work_tflop),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=RUNS.code_flag,
        python=python,
        hardware=hardware_flags,
        checkpoints=resolve("<results>/.checkpoints/{experiment}/fold{fold}_seed{seed}"),
        store=SAVED_MODELS,
        settings=RUNS.training_flags,
    # Only Python gets the SIGTERM: it writes a checkpoint, and tee keeps logging until it exits.
    shell:
        "trap '' TERM; {params.python} {params.scripts:q}/train/train_model.py {params.files}"
        " --checkpoints {params.checkpoints:q} --saved-models {params.store:q} {params.code}"
        " --fold {wildcards.fold} --seed {wildcards.seed} {params.hardware}"
        " {params.settings} 2>&1 | tee {log:q}"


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


ruleorder: fit_baseline > train_model


rule list_runs:
    """List all runs with settings, hardware and outcome."""
    input:
        records=[
            *RUNS.all_runs("<results>/train_model/{run}/record.json", EXPERIMENTS),
            *RUNS.final_probes(),
        ],
    output:
        runs="<results>/list_runs/runs.csv",
        plans="<results>/list_runs/plans.csv",
        differences="<results>/list_runs/differing_settings.csv",
    log:
        "<logs>/list_runs/list_runs.log",
    benchmark:
        "<benchmarks>/list_runs/list_runs.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("list_runs"),
    shell:
        "python {params.scripts:q}/train/list_runs.py {params.files} > {log:q} 2>&1"
