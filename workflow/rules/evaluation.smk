# Score the predictions; compare them with each other, with the readers and with published results.


rule freeze_plan:
    """Store the analysis plan and its digest before anything is predicted on the test set."""
    input:
        plan=local("config/analysis_plan.yaml"),
    output:
        plan="<results>/freeze_plan/plan.json",
    localrule: True
    params:
        looks=whole_path("<results>/freeze_plan/looks"),
    shell:
        RUN


rule score_predictions:
    """Score model and readers on each sample, on the same grid and region."""
    input:
        planned_look,
        predictions=predictions_of,
        shards=SHARD_FILES,
        splits=rules.split_patients.output.splits,
        agreement=COHORT.get("agreement", []),
        frozen_plan=frozen_plan,
    output:
        scores="<results>/score_predictions/{experiment}/{run}.csv",
        distributions="<results>/score_predictions/{experiment}/{run}.distributions.csv",
        calibration="<results>/score_predictions/{experiment}/{run}.calibration.csv",
    wildcard_constraints:
        run=r"fold\d+_seed\d+|ensemble",
    resources:
        # Measured: 190 MB; 5 s for 113 real nodules.
        mem_mb=grows(2000),
        runtime=grows(30),
    params:
        consensus=config["consensus"],
        looks=whole_path("<results>/freeze_plan/looks"),
    shell:
        RUN


rule compare_experiments:
    """Compare all experiments with the readers, with bootstrap confidence intervals."""
    input:
        scores=scored_runs("<results>/score_predictions/{run}.csv"),
        distributions=scored_runs("<results>/score_predictions/{run}.distributions.csv"),
        calibrations=scored_runs("<results>/score_predictions/{run}.calibration.csv"),
        plan=local("config/analysis_plan.yaml"),
    output:
        summary=report(
            "<results>/compare_experiments/summary.csv",
            caption=caption("summary"),
            category="Models",
        ),
        offsets="<results>/compare_experiments/offsets.csv",
        pairs="<results>/compare_experiments/pairs.csv",
        spread="<results>/compare_experiments/spread.csv",
        ranks="<results>/compare_experiments/ranks.csv",
        bland_altman="<results>/compare_experiments/bland_altman.csv",
        calibration="<results>/compare_experiments/calibration.csv",
    # The summary waits for it, and the report for the summary.
    priority: 1
    localrule: True
    params:
        resamples=config["compare_experiments"]["bootstrap_resamples"],
        seed=config["compare_experiments"]["seed"],
    shell:
        RUN


rule compare_with_readers:
    """List the worst results and subgroups, and run the fifth-reader test by the frozen plan."""
    input:
        scores=scored_runs("<results>/score_predictions/{run}.csv"),
        test_scores=branch(
            config["compare_with_readers"]["opens_test_set"],
            expand("<results>/score_predictions/{experiment}/ensemble.csv", experiment=OUTLINES),
        ),
        samples=rules.check_samples.output.samples,
        splits=rules.split_patients.output.splits,
        frozen_plan=rules.freeze_plan.output.plan,
    output:
        fifth_reader=report(
            "<results>/compare_with_readers/fifth_reader.csv",
            caption=caption("fifth_reader"),
            category="Models",
        ),
        by_group="<results>/compare_with_readers/by_group.csv",
        results="<results>/compare_with_readers/results.csv",
        looks="<results>/compare_with_readers/looks.csv",
    localrule: True
    params:
        looks=whole_path("<results>/freeze_plan/looks"),
    shell:
        RUN


rule compare_papers:
    """Compare published results with our closest run, and list the differences in protocol."""
    input:
        published=local(PUBLISHED),
        scores=paper_runs("<results>/score_predictions/{run}.csv"),
        distributions=paper_runs("<results>/score_predictions/{run}.distributions.csv"),
        splits=rules.split_patients.output.splits,
    output:
        papers="<results>/compare_papers/{papers}.csv",
    wildcard_constraints:
        papers="papers|reproduced",
    localrule: True
    params:
        consensus=config["consensus"],
        resamples=config["compare_experiments"]["bootstrap_resamples"],
        seed=config["compare_experiments"]["seed"],
    shell:
        RUN


rule infer_membership:
    """Try to tell from a model which patients it was trained on."""
    input:
        plan=rules.plan_experiment.output.plan,
        models=models_of,
        splits=rules.split_patients.output.splits,
        slices=position_slices,
        shards=SHARD_FILES,
    output:
        membership="<results>/infer_membership/{experiment}.csv",
    threads: num_threads
    resources:
        mem_mb=grows(3000),
        runtime=grows(60),
        gpu=0,
    params:
        plugs_code,
        resamples=config["compare_experiments"]["bootstrap_resamples"],
        seed=config["compare_experiments"]["seed"],
    shell:
        RUN


rule measure_radiomics:
    """Measure radiomic features of a shard's nodules, once per reader's outline."""
    input:
        rules.accept_samples.output.accepted,
        shard="<results>/make_samples/{shard}.h5",
    output:
        features="<results>/measure_radiomics/{shard}.parquet",
    resources:
        mem_mb=grows(2000),
        runtime=grows(120),
    shell:
        RUN


rule score_radiomics:
    """Predict the ratings from radiomic features on which the readers' outlines agree."""
    input:
        features=all_shards("<results>/measure_radiomics/{shard}.parquet"),
        shards=SHARD_FILES,
        splits=rules.split_patients.output.splits,
    output:
        tables=directory("<results>/score_radiomics"),
    resources:
        mem_mb=grows(2000),
        runtime=grows(20),
    params:
        resamples=config["compare_experiments"]["bootstrap_resamples"],
        seed=config["compare_experiments"]["seed"],
    shell:
        RUN
