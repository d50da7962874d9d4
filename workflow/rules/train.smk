# Split the patients, plan each experiment, and train it for each fold and seed.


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
        script=script("split_patients"),
        code=step_code("split_patients"),
        optional=optional_inputs("earlier_records", "earlier_assignments"),
        # It isn't declared as an output, because Snakemake deletes those before each job.
        assignments=resolve("<results>/split_patients/assignments.json"),
        # As inputs, these would let another study's run repeat this one's.
        others=untracked(DATA.other_splits_flag),
        folds=untracked_flags(needs_folds=bool(CONFIG.run_folds or RUNS.scored)),
        flags=as_flags(CONFIG.split_patients),
    shell:
        "python {params.script:q}"
        " --samples {input.samples:q}"
        " {params.optional}"
        " --out-splits {output.splits:q}"
        " --out-nnunet-splits {output.nnunet_splits:q}"
        " --out-assignments {params.assignments:q}"
        " {params.others}"
        " {params.folds}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule plan_experiment:
    """Write an experiment's full settings: the train_model block with the experiment's changes."""
    input:
        branch(RUNS.fingerprint, DATA.samples_digest),
        fingerprint=RUNS.fingerprint,
        recipe=RUNS.plan_of_recipe,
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
        script=script("plan_experiment"),
        code=step_code("plan_experiment"),
        user_code=RUNS.user_code,
        optional=optional_inputs("fingerprint", "recipe"),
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
        branch(RUNS.plan_of_weights, DATA.samples_digest),
        experiment=RUNS.plan_of_weights,
    output:
        weights="<results>/download_weights/{experiment}.weights",
    log:
        "<logs>/download_weights/{experiment}.log",
    benchmark:
        "<benchmarks>/download_weights/{experiment}.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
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


rule extract_features:
    """Compute each sample's frozen features, which all folds of a linear probe share."""
    input:
        DATA.samples_digest,
        DATA.ancient_if_digested("<results>/accept_samples/accepted.csv"),
        experiment=rules.plan_experiment.output.experiment,
        start=RUNS.starting_model,
        shards=DATA.ancient_if_digested(SHARD_FILES),
    output:
        features="<results>/extract_features/{experiment}.safetensors",
    log:
        "<logs>/extract_features/{experiment}.log",
    benchmark:
        "<benchmarks>/extract_features/{experiment}.tsv"
    conda:
        "../../envs/quorum.yaml"
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        # Measured: 0.7 GB and 2 minutes of CPU for 543 2D images.
        mem_mb=RESOURCES.for_samples(3000, bytes_per_vox=15, feature_copies=8),
        runtime=SITE.runtime(240, RESOURCES.minutes(ms_per_image=100), on_gpu=True),
    params:
        script=script("extract_features"),
        code=step_code("extract_features"),
        weights=RUNS.local_weights_digest,
        optional=optional_inputs("start"),
        python=python,
    shell:
        "{params.python} {params.script:q}"
        " --experiment {input.experiment:q}"
        " --shards {input.shards:q}"
        " {params.optional}"
        " --out-features {output.features:q}"
        " --threads {threads}"
        " > {log:q} 2>&1"


rule train_model:
    """Train one run, or restore it from saved_models, with its history and provenance."""
    input:
        DATA.samples_digest,
        DATA.ancient_if_digested("<results>/accept_samples/accepted.csv"),
        experiment=rules.plan_experiment.output.experiment,
        splits=DATA.ancient_if_digested("<results>/split_patients/splits.csv"),
        slices=RUNS.position_slices,
        features=RUNS.features,
        start=RUNS.starting_model,
        shards=DATA.ancient_if_digested(SHARD_FILES),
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
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        # Measured: 1.8 GB and 16 minutes for 4,000 steps on 476 real nodules, 2 cores.
        mem_mb=RESOURCES.for_training(3500),
        runtime=SITE.training_runtime(RESOURCES.work_tflop),
    params:
        script=script("train_model"),
        code=step_code("train_model"),
        weights=RUNS.local_weights_digest,
        optional=optional_inputs("slices", "features", "start"),
        plugins=RUNS.plugins_code,
        expected_digests=untracked(RUNS.expected_digests_flag),
        python=python,
        hardware=hardware_flags,
        checkpoints=resolve("<results>/.checkpoints/{experiment}/fold{fold}_seed{seed}"),
        saving=untracked_flags(
            saved_models=resolve("<results>/saved_models"), keep_models=CONFIG.keep_models
        ),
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
        " {params.saving}"
        " {params.expected_digests}"
        " --fold {wildcards.fold}"
        " --seed {wildcards.seed}"
        " --threads {threads}"
        " {params.hardware}"
        " {params.flags}"
        " 2>&1 | tee {log:q}"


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


use rule train_model as fit_linear_probe with:
    log:
        "<logs>/fit_linear_probe/{experiment}/fold{fold}_seed{seed}.log",
    benchmark:
        "<benchmarks>/fit_linear_probe/{experiment}/fold{fold}_seed{seed}.tsv"
    wildcard_constraints:
        experiment=one_of(RUNS.linear_probes),
    threads: 1
    resources:
        mem_mb=RESOURCES.for_samples(3500, kb_per_image=20, feature_copies=4),
        runtime=SITE.runtime(60, RESOURCES.minutes(ms_per_image=30)),


ruleorder: fit_baseline > train_model
ruleorder: fit_linear_probe > train_model


rule train_nnunet:
    """Train nnU-Net on the same samples and folds, with a stated, small budget."""
    input:
        DATA.samples_digest,
        DATA.ancient_if_digested("<results>/accept_samples/accepted.csv"),
        branch(RUNS.is_native, DATA.all_shards(IMAGE_FOLDER)),
        splits=DATA.ancient_if_digested("<results>/split_patients/splits.csv"),
        shards=DATA.ancient_if_digested(SHARD_FILES),
        nodules=branch(RUNS.is_native, rules.select_nodules.output.nodules),
        slices=branch(RUNS.is_native, DATA.all_shards("<results>/check_images/{shard}.parquet")),
        contours=branch(RUNS.is_native, rules.read_annotations.output.contours),
    output:
        predictions="<results>/train_nnunet/{nnunet}/fold{fold}_seed{seed}.h5",
        record="<results>/train_nnunet/{nnunet}/fold{fold}_seed{seed}.json",
    log:
        "<logs>/train_nnunet/{nnunet}/fold{fold}_seed{seed}.log",
    benchmark:
        "<benchmarks>/train_nnunet/{nnunet}/fold{fold}_seed{seed}.tsv"
    wildcard_constraints:
        nnunet="|".join(NNUNET_VARIANTS),
    conda:
        "../../envs/quorum.yaml"
    threads: 2
    resources:
        **ON_GPU,
        mem_mb=per_attempt(8000),
        runtime=SITE.runtime(1440),
    params:
        script=script("train_nnunet"),
        code=step_code("train_nnunet", "quorum.learning.baselines.nnunet_job"),
        optional=optional_inputs("nodules", "slices", "contours"),
        python=python,
        folder=resolve("<results>/.checkpoints/{nnunet}/fold{fold}_seed{seed}"),
        flags=RUNS.nnunet_flags,
    shell:
        "{params.python} {params.script:q}"
        " --splits {input.splits:q}"
        " --shards {input.shards:q}"
        " {params.optional}"
        " --out-predictions {output.predictions:q}"
        " --out-record {output.record:q}"
        " --folder {params.folder:q}"
        " --experiment {wildcards.nnunet}"
        " --fold {wildcards.fold}"
        " --threads {threads}"
        " {params.flags}"
        " > {log:q} 2>&1"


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
        script=script("list_runs"),
        code=step_code("list_runs"),
    shell:
        "python {params.script:q}"
        " --records {input.records:q}"
        " --out-runs {output.runs:q}"
        " --out-plans {output.plans:q}"
        " --out-differences {output.differences:q}"
        " > {log:q} 2>&1"
