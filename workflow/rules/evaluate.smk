# Predict and score, and compare the models with each other and with the readers.

RUN_OR_ENSEMBLE = r"fold\d+_seed\d+|ensemble"
# Another study's model is scored on all patients, who needn't be enough for a split.
SCORED_SPLITS = [] if CONFIG.tested_models else rules.split_patients.output.splits


rule predict_samples:
    """Predict the held-out fold with one run, or the test set with the ensemble of all runs."""
    input:
        experiment=rules.plan_experiment.output.experiment,
        models=RUNS.models_of,
        splits=rules.split_patients.output.splits,
        slices=RUNS.position_slices,
        shards=SHARD_FILES,
        consensus_files=CONSENSUS_FILES,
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
        "../../envs/quorum.yaml"
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        # Measured: 710 MB; 50 s per run for 113 real nodules on 2 cores, a network with 4 flips.
        mem_mb=RESOURCES.for_prediction(3000),
        runtime=SITE.runtime(120, RESOURCES.minutes("fold", ms_per_image=500, ns_per_file_vox=2000)),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("predict_samples"),
        plugins=RUNS.plugins_code,
        python=python,
        settings=as_flags(CONFIG.predict_samples),
    shell:
        "{params.python} {params.scripts:q}/evaluate/predict_samples.py {params.files}"
        " --threads {threads} {params.settings} > {log:q} 2>&1"


# Like fit_baseline, this needs no GPU.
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


ruleorder: predict_baseline > predict_samples


rule freeze_plan:
    """Store the analysis plan and its digest before anything is predicted on the test set."""
    input:
        RECORDS,
        analysis_plan=config_file("config/analysis_plan.yaml"),
    output:
        plan="<results>/freeze_plan/plan.json",
    log:
        "<logs>/freeze_plan/freeze_plan.log",
    benchmark:
        "<benchmarks>/freeze_plan/freeze_plan.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("freeze_plan"),
        settings=as_flags(access_log=ACCESS_LOG, network=STUDY.planned_network()),
    shell:
        "python {params.scripts:q}/evaluate/freeze_plan.py {params.files} {params.settings}"
        " > {log:q} 2>&1"


rule score_segmentations:
    """Score model and readers on each sample, on the same grid and region."""
    input:
        RUNS.scores_of_planned_network,
        predictions=RUNS.predictions_of,
        shards=SHARD_FILES,
        consensus_files=CONSENSUS_FILES,
        splits=SCORED_SPLITS,
        agreement=COHORT_TABLES.get("agreement", []),
        frozen_plan="<results>/freeze_plan/plan.json",
    output:
        scores="<results>/score_segmentations/{experiment}/{run}.csv",
        distributions="<results>/score_segmentations/{experiment}/{run}.distributions.csv",
        calibration="<results>/score_segmentations/{experiment}/{run}.calibration.csv",
        votes="<results>/score_segmentations/{experiment}/{run}.votes.parquet",
        lesions="<results>/score_segmentations/{experiment}/{run}.lesions.csv",
        lesion_counts="<results>/score_segmentations/{experiment}/{run}.lesion_counts.csv",
    log:
        "<logs>/score_segmentations/{experiment}/{run}.log",
    benchmark:
        "<benchmarks>/score_segmentations/{experiment}/{run}.tsv"
    wildcard_constraints:
        experiment=f"{EXPERIMENT_NAME}|{one_of(CONFIG.external_models)}",
        run=f"{RUN_OR_ENSEMBLE}|all",
    conda:
        "../../envs/quorum.yaml"
    resources:
        # Measured: 190 MB; 5 s for 113 real nodules.
        mem_mb=RESOURCES.for_files(2000, bytes_per_vox=25, kb_per_image=20),
        runtime=SITE.runtime(30, RESOURCES.minutes("fold", ms_per_image=300, ns_per_file_vox=500)),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("score_segmentations"),
        settings=as_flags(consensus=CONFIG.consensus, access_log=ACCESS_LOG),
        decision=RUNS.test_set_decision,
    shell:
        "python {params.scripts:q}/evaluate/score_segmentations.py {params.files} {params.decision}"
        " {params.settings} > {log:q} 2>&1"


rule compare_experiments:
    """Compare all experiments with the readers, with bootstrap confidence intervals."""
    input:
        scores=RUNS.scored_runs("<results>/score_segmentations/{run}.csv"),
        distributions=RUNS.scored_runs("<results>/score_segmentations/{run}.distributions.csv"),
        calibrations=RUNS.scored_runs("<results>/score_segmentations/{run}.calibration.csv"),
        lesions=RUNS.scored_runs("<results>/score_segmentations/{run}.lesions.csv"),
        lesion_counts=RUNS.scored_runs("<results>/score_segmentations/{run}.lesion_counts.csv"),
        analysis_plan=config_file("config/analysis_plan.yaml"),
        frozen_plan=rules.freeze_plan.output.plan,
    output:
        summary=report(
            "<results>/compare_experiments/summary.csv",
            caption="../report/captions/summary.rst",
            category="Models",
        ),
        offsets="<results>/compare_experiments/offsets.csv",
        pairs="<results>/compare_experiments/pairs.csv",
        spread="<results>/compare_experiments/spread.csv",
        ranks="<results>/compare_experiments/ranks.csv",
        bland_altman="<results>/compare_experiments/bland_altman.csv",
        calibration="<results>/compare_experiments/calibration.csv",
    log:
        "<logs>/compare_experiments/compare_experiments.log",
    benchmark:
        "<benchmarks>/compare_experiments/compare_experiments.tsv"
    # The summary waits for it, and the report for the summary.
    priority: 1
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        is_phantom=IS_PHANTOM,  # for the caption
        code=step_code("compare_experiments"),
        settings=as_flags(CONFIG.compare_experiments),
    shell:
        "python {params.scripts:q}/evaluate/compare_experiments.py {params.files} {params.settings}"
        " > {log:q} 2>&1"


rule judge_fifth_reader:
    """List the worst results and subgroups, and run the fifth-reader test by the frozen plan."""
    input:
        scores=RUNS.scored_runs("<results>/score_segmentations/{run}.csv"),
        test_scores=RUNS.test_runs("<results>/score_segmentations/{run}.csv"),
        votes=[
            *RUNS.scored_runs("<results>/score_segmentations/{run}.votes.parquet"),
            *RUNS.test_runs("<results>/score_segmentations/{run}.votes.parquet"),
        ],
        external=[RUNS.prediction_file(run) for run in RUNS.external_runs("{run}")],
        samples=rules.check_samples.output.samples,
        splits=SCORED_SPLITS,
        frozen_plan=rules.freeze_plan.output.plan,
    output:
        fifth_reader=report(
            "<results>/judge_fifth_reader/fifth_reader.csv",
            caption="../report/captions/fifth_reader.rst",
            category="Models",
        ),
        sensitivity="<results>/judge_fifth_reader/sensitivity.csv",
        power="<results>/judge_fifth_reader/power.csv",
        by_group="<results>/judge_fifth_reader/by_group.csv",
        results="<results>/judge_fifth_reader/results.csv",
        test_set_accesses="<results>/judge_fifth_reader/test_set_accesses.csv",
    log:
        "<logs>/judge_fifth_reader/judge_fifth_reader.log",
    benchmark:
        "<benchmarks>/judge_fifth_reader/judge_fifth_reader.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        scripts=SCRIPTS,
        files=file_flags,
        is_phantom=IS_PHANTOM,  # for the caption
        code=step_code("judge_fifth_reader"),
        settings=as_flags(CONFIG.compare_experiments, access_log=ACCESS_LOG),
    shell:
        "python {params.scripts:q}/evaluate/judge_fifth_reader.py {params.files} {params.settings}"
        " > {log:q} 2>&1"
