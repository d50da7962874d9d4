# Predict and score; compare the models with each other, with the readers and with papers.

RUN_OR_ENSEMBLE = r"fold\d+_seed\d+|ensemble"
# Another study's model is scored on all patients, who needn't be enough for a split.
SCORED_SPLITS = [] if CONFIG.tested_models else rules.split_patients.output.splits


rule predict_samples:
    """Predict the held-out fold with one run, or the test set with the ensemble of all runs."""
    input:
        DATA.samples_digest,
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
        "../../envs/quorum.yaml"
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        # Measured: 710 MB; 50 s per run for 113 real nodules on 2 cores, a network with 4 flips.
        mem_mb=RESOURCES.for_prediction(3000),
        runtime=SITE.runtime(
            120, RESOURCES.minutes("fold", ms_per_image=500, ns_per_file_vox=2000), on_gpu=True
        ),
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


rule predict_external:
    """Segment all nodules with a model that another study trained."""
    input:
        rules.accept_samples.output.accepted,
        models=RUNS.external_model_files,
        shards=SHARD_FILES,
    output:
        predictions="<results>/predict_external/{model}/all.h5",
    log:
        "<logs>/predict_external/{model}.log",
    benchmark:
        "<benchmarks>/predict_external/{model}.tsv"
    wildcard_constraints:
        model=r"\w+",
    conda:
        "../../envs/quorum.yaml"
    threads: 2
    resources:
        **ON_GPU,
        mem_mb=per_attempt(3000),
        runtime=SITE.runtime(240),
    params:
        script=script("predict_external"),
        code=step_code("predict_external"),
        python=python,
        flags=as_flags(CONFIG.predict_samples),
    shell:
        "{params.python} {params.script:q}"
        " --models {input.models:q}"
        " --shards {input.shards:q}"
        " --out-predictions {output.predictions:q}"
        " --name {wildcards.model}"
        " --threads {threads}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule import_masks:
    """Store an external model's masks of a held-out fold, or of the test set, as predictions."""
    input:
        rules.accept_samples.output.accepted,
        listed=rules.list_samples.output.samples,
        description=rules.list_samples.output.description,
        splits=rules.split_patients.output.splits,
        shards=SHARD_FILES,
        frozen_plan=RUNS.frozen_plan,
    output:
        predictions="<results>/import_masks/{model}/{run}.h5",
    log:
        "<logs>/import_masks/{model}/{run}.log",
    benchmark:
        "<benchmarks>/import_masks/{model}/{run}.tsv"
    wildcard_constraints:
        model=one_of(CONFIG.imported_models),
        run=r"fold\d+_seed0|ensemble",
    # Faulty masks are reported before hours of training.
    priority: 25
    conda:
        "../../envs/quorum.yaml"
    resources:
        mem_mb=RESOURCES.for_files(3000, bytes_per_vox=25, kb_per_image=20),
        runtime=SITE.runtime(60, RESOURCES.minutes("fold", ms_per_image=300, ns_per_file_vox=500)),
    params:
        script=script("import_masks"),
        code=step_code("import_masks"),
        optional=optional_inputs("frozen_plan"),
        masks=RUNS.mask_folder,
        digest=RUNS.masks_digest,
    shell:
        "python {params.script:q}"
        " --masks {params.masks:q}"
        " --description {input.description:q}"
        " --listed {input.listed:q}"
        " --splits {input.splits:q}"
        " --shards {input.shards:q}"
        " {params.optional}"
        " --out-predictions {output.predictions:q}"
        " --name {wildcards.model}"
        " > {log:q} 2>&1"


rule measure_fit:
    """Measure how well a segmenter of whole images fits a few of its own training cases."""
    input:
        model=rules.train_model.output.model,
        splits=rules.split_patients.output.splits,
        shards=SHARD_FILES,
    output:
        fit="<results>/measure_fit/{experiment}/fold{fold}_seed{seed}.csv",
        predictions="<results>/measure_fit/{experiment}/fold{fold}_seed{seed}.h5",
    log:
        "<logs>/measure_fit/{experiment}/fold{fold}_seed{seed}.log",
    benchmark:
        "<benchmarks>/measure_fit/{experiment}/fold{fold}_seed{seed}.tsv"
    conda:
        "../../envs/quorum.yaml"
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        mem_mb=RESOURCES.for_prediction(3000),
        runtime=SITE.runtime(60),
    params:
        script=script("measure_fit"),
        code=step_code("measure_fit"),
        plugins=RUNS.plugins_code,
        python=python,
    shell:
        "{params.python} {params.script:q}"
        " --model {input.model:q}"
        " --splits {input.splits:q}"
        " --shards {input.shards:q}"
        " --out-fit {output.fit:q}"
        " --out-predictions {output.predictions:q}"
        " --threads {threads}"
        " > {log:q} 2>&1"


rule freeze_plan:
    """Store the analysis plan and its digest before anything is predicted on the test set."""
    input:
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
        script=script("freeze_plan"),
        code=step_code("freeze_plan"),
        flags=as_flags(access_log=ACCESS_LOG, network=STUDY.planned_network()),
    shell:
        "python {params.script:q}"
        " --analysis-plan {input.analysis_plan:q}"
        " --out-plan {output.plan:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule score_segmentations:
    """Score model and readers on each sample, on the same grid and region."""
    input:
        RUNS.scores_of_planned_network,
        predictions=RUNS.predictions_of,
        shards=SHARD_FILES,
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
        script=script("score_segmentations"),
        code=step_code("score_segmentations"),
        optional=optional_inputs("splits", "agreement"),
        flags=as_flags(consensus=CONFIG.consensus, access_log=ACCESS_LOG),
        decision=RUNS.test_set_decision,
    shell:
        "python {params.script:q}"
        " --predictions {input.predictions:q}"
        " --shards {input.shards:q}"
        " --frozen-plan {input.frozen_plan:q}"
        " {params.optional}"
        " --out-scores {output.scores:q}"
        " --out-distributions {output.distributions:q}"
        " --out-calibration {output.calibration:q}"
        " --out-votes {output.votes:q}"
        " --out-lesions {output.lesions:q}"
        " --out-lesion-counts {output.lesion_counts:q}"
        " {params.decision}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule score_other_tasks:
    """Score an experiment whose task isn't segmentation."""
    input:
        RUNS.scores_of_planned_network,
        # A model's card only quotes scores that are newer than the model.
        RUNS.final_probes(),
        experiment=rules.plan_experiment.output.experiment,
        models=RUNS.models_of,
        splits=rules.split_patients.output.splits,
        slices=RUNS.position_slices,
        features=RUNS.features,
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
        "../../envs/quorum.yaml"
    threads: RESOURCES.threads
    resources:
        **ON_GPU,
        # Measured: 2.0 GB and 14 minutes of CPU to find nodules in 40 phantom lungs; 30 s to rate 72.
        mem_mb=RESOURCES.for_samples(4000, bytes_per_vox=15, kb_per_image=20, feature_copies=3),
        runtime=SITE.runtime(
            240, RESOURCES.minutes(ms_per_image=20, ns_per_sample_vox=100), on_gpu=True
        ),
    params:
        script=script("score_other_tasks"),
        code=step_code("score_other_tasks"),
        optional=optional_inputs("slices", "features", "rater", "frozen_plan"),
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
        script=script("compare_experiments"),
        is_phantom=IS_PHANTOM,  # for the caption
        code=step_code("compare_experiments"),
        flags=as_flags(CONFIG.compare_experiments),
    shell:
        "python {params.script:q}"
        " --scores {input.scores:q}"
        " --distributions {input.distributions:q}"
        " --calibrations {input.calibrations:q}"
        " --lesions {input.lesions:q}"
        " --lesion-counts {input.lesion_counts:q}"
        " --analysis-plan {input.analysis_plan:q}"
        " --frozen-plan {input.frozen_plan:q}"
        " --out-summary {output.summary:q}"
        " --out-offsets {output.offsets:q}"
        " --out-pairs {output.pairs:q}"
        " --out-spread {output.spread:q}"
        " --out-ranks {output.ranks:q}"
        " --out-bland-altman {output.bland_altman:q}"
        " --out-calibration {output.calibration:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule judge_fifth_reader:
    """List the worst results and subgroups, and run the fifth-reader test by the frozen plan."""
    input:
        scores=RUNS.scored_runs("<results>/score_segmentations/{run}.csv"),
        test_scores=RUNS.test_runs("<results>/score_segmentations/{run}.csv"),
        votes=RUNS.scored_runs("<results>/score_segmentations/{run}.votes.parquet"),
        test_votes=RUNS.test_runs("<results>/score_segmentations/{run}.votes.parquet"),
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
        accesses="<results>/judge_fifth_reader/test_set_accesses.csv",
    log:
        "<logs>/judge_fifth_reader/judge_fifth_reader.log",
    benchmark:
        "<benchmarks>/judge_fifth_reader/judge_fifth_reader.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("judge_fifth_reader"),
        is_phantom=IS_PHANTOM,  # for the caption
        code=step_code("judge_fifth_reader"),
        optional=optional_inputs("external", "splits"),
        flags=as_flags(CONFIG.compare_experiments, access_log=ACCESS_LOG),
    shell:
        "python {params.script:q}"
        " --scores {input.scores:q}"
        " --test-scores {input.test_scores:q}"
        " --votes {input.votes:q} {input.test_votes:q}"
        " --samples {input.samples:q}"
        " {params.optional}"
        " --frozen-plan {input.frozen_plan:q}"
        " --out-fifth-reader {output.fifth_reader:q}"
        " --out-sensitivity {output.sensitivity:q}"
        " --out-power {output.power:q}"
        " --out-by-group {output.by_group:q}"
        " --out-results {output.results:q}"
        " --out-test-set-accesses {output.accesses:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule score_ranking:
    """Measure on the test set whether the runs' disagreement points to poor results."""
    input:
        models=RUNS.models_of,
        scores=RUNS.test_scores,
        predictions=RUNS.test_masks,
    output:
        cases="<results>/score_ranking/{experiment}/cases.csv",
        rankings="<results>/score_ranking/{experiment}/rankings.csv",
    log:
        "<logs>/score_ranking/{experiment}.log",
    benchmark:
        "<benchmarks>/score_ranking/{experiment}.tsv"
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("score_ranking"),
        code=step_code("score_ranking"),
        optional=optional_inputs("predictions"),
        flags=as_flags(CONFIG.compare_experiments),
    shell:
        "python {params.script:q}"
        " --models {input.models:q}"
        " --scores {input.scores:q}"
        " {params.optional}"
        " --out-cases {output.cases:q}"
        " --out-rankings {output.rankings:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule explain_predictions:
    """Compute heat maps for a few nodules, with a sanity check on random weights."""
    input:
        experiment=rules.plan_experiment.output.experiment,
        model="<results>/train_model/{experiment}/fold{fold}_seed{seed}/model.pt",
        predictions=RUNS.masks_of_run,
        splits=rules.split_patients.output.splits,
        slices=RUNS.position_slices,
        features=RUNS.features,
        shards=SHARD_FILES,
    output:
        maps="<results>/explain_predictions/{experiment}/fold{fold}_seed{seed}.h5",
        sanity="<results>/explain_predictions/{experiment}/fold{fold}_seed{seed}.sanity.csv",
        tests="<results>/explain_predictions/{experiment}/fold{fold}_seed{seed}.tests.csv",
        evidence="<results>/explain_predictions/{experiment}/fold{fold}_seed{seed}.evidence.csv",
    log:
        "<logs>/explain_predictions/{experiment}/fold{fold}_seed{seed}.log",
    benchmark:
        "<benchmarks>/explain_predictions/{experiment}/fold{fold}_seed{seed}.tsv"
    conda:
        "../../envs/quorum.yaml"
    threads: 1
    resources:
        # Measured: 1.1 GB; 17 s of CPU for the tiny run.
        mem_mb=RESOURCES.for_samples(3000, bytes_per_vox=15, feature_copies=4),
        runtime=SITE.runtime(30, RESOURCES.minutes("fold", ms_per_image=20, ns_per_sample_vox=100)),
        gpu_share=GPU_SHARE,
    params:
        script=script("explain_predictions"),
        code=step_code("explain_predictions"),
        optional=optional_inputs("predictions", "slices", "features"),
        plugins=RUNS.plugins_code,
        python=python,
        flags=as_flags(CONFIG.explain_predictions),
    shell:
        "{params.python} {params.script:q}"
        " --experiment {input.experiment:q}"
        " --model {input.model:q}"
        " --splits {input.splits:q}"
        " --shards {input.shards:q}"
        " {params.optional}"
        " --out-maps {output.maps:q}"
        " --out-sanity {output.sanity:q}"
        " --out-tests {output.tests:q}"
        " --out-evidence {output.evidence:q}"
        " --threads {threads}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule preview_masks:
    """Show the masks of a model without a score on a few unlabelled images."""
    input:
        models=RUNS.previewed_models(),
    output:
        preview=directory("<results>/preview_masks"),
    log:
        "<logs>/preview_masks/preview_masks.log",
    benchmark:
        "<benchmarks>/preview_masks/preview_masks.tsv"
    conda:
        "../../envs/quorum.yaml"
    threads: 2
    resources:
        **ON_GPU,
        mem_mb=RESOURCES.for_samples(3000, bytes_per_vox=30),
        runtime=SITE.runtime(60),
    params:
        script=script("preview_masks"),
        code=step_code("preview_masks"),
        python=python,
        flags=as_flags(source=SOURCE),
    shell:
        "{params.python} {params.script:q}"
        " --models {input.models:q}"
        " --out-preview {output.preview:q}"
        " --threads {threads}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule run_paper:
    """Follow a paper's protocol: its cohort, its split, its model and its metric."""
    input:
        unpack(PAPERS.paper_inputs),
    output:
        measurements="<results>/run_paper/{paper}.csv",
    log:
        "<logs>/run_paper/{paper}.log",
    benchmark:
        "<benchmarks>/run_paper/{paper}.tsv"
    conda:
        "../../envs/quorum.yaml"
    resources:
        mem_mb=per_attempt(2000),
        runtime=SITE.runtime(30),
    params:
        python=python,
        checkpoints=resolve("<results>/.checkpoints/run_paper/{paper}"),
        script=script("run_paper"),
        code=PAPERS.protocol_code,
        optional=optional_inputs("series", "slices", "annotations", "contours", "nodules", "files"),
        study=PAPERS.paper_study_flag,
        flags=PAPERS.protocol_flag,
    shell:
        "{params.python} {params.script:q}"
        " {params.optional}"
        " {params.study}"
        " --checkpoints {params.checkpoints:q}"
        " --out-measurements {output.measurements:q}"
        " {params.flags}"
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
        "../../envs/quorum.yaml"
    params:
        script=script("reproduce_papers"),
        code=step_code("reproduce_papers"),
        templates=files_digest(THEME, REPORT_TEMPLATES / "reproductions"),
    shell:
        "python {params.script:q}"
        " --papers {input.papers:q}"
        " --measurements {input.measurements:q}"
        " --published {input.published:q}"
        " --out-results {output.results:q}"
        " --out-caveats {output.caveats:q}"
        " --out-page {output.page:q}"
        " 2>&1 | tee {log:q}"
