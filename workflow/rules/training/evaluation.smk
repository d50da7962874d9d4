# Score the predictions; compare them with each other, with the readers and with published results.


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
        "../../../envs/quorum.yaml"
    params:
        script=script("freeze_plan"),
        code=step_code("freeze_plan"),
        flags=as_flags(access_log=ACCESS_LOG),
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
        splits=rules.split_patients.output.splits,
        agreement=COHORT_TABLES.get("agreement", []),
        analysis_plan=config_file("config/analysis_plan.yaml"),
        frozen_plan=RUNS.frozen_plan,
    output:
        scores="<results>/score_segmentations/{experiment}/{run}.csv",
        distributions="<results>/score_segmentations/{experiment}/{run}.distributions.csv",
        calibration="<results>/score_segmentations/{experiment}/{run}.calibration.csv",
        votes="<results>/score_segmentations/{experiment}/{run}.votes.parquet",
    log:
        "<logs>/score_segmentations/{experiment}/{run}.log",
    benchmark:
        "<benchmarks>/score_segmentations/{experiment}/{run}.tsv"
    wildcard_constraints:
        run=r"fold\d+_seed\d+|ensemble",
    conda:
        "../../../envs/quorum.yaml"
    resources:
        # Measured: 190 MB; 5 s for 113 real nodules.
        mem_mb=RESOURCES.for_samples(2000, bytes_per_vox=25),
        runtime=SITE.runtime(30),
    params:
        script=script("score_segmentations"),
        code=step_code("score_segmentations"),
        optional=optional_inputs("agreement", "frozen_plan"),
        flags=as_flags(consensus=CONFIG.consensus, access_log=ACCESS_LOG),
        decision=RUNS.test_set_decision,
    shell:
        "python {params.script:q}"
        " --predictions {input.predictions:q}"
        " --shards {input.shards:q}"
        " --splits {input.splits:q}"
        " --analysis-plan {input.analysis_plan:q}"
        " {params.optional}"
        " --out-scores {output.scores:q}"
        " --out-distributions {output.distributions:q}"
        " --out-calibration {output.calibration:q}"
        " --out-votes {output.votes:q}"
        " {params.decision}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule compare_experiments:
    """Compare all experiments with the readers, with bootstrap confidence intervals."""
    input:
        scores=RUNS.scored_runs("<results>/score_segmentations/{run}.csv"),
        distributions=RUNS.scored_runs("<results>/score_segmentations/{run}.distributions.csv"),
        calibrations=RUNS.scored_runs("<results>/score_segmentations/{run}.calibration.csv"),
        analysis_plan=config_file("config/analysis_plan.yaml"),
    output:
        summary=report(
            "<results>/compare_experiments/summary.csv",
            caption="../../report/captions/summary.rst",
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
        "../../../envs/quorum.yaml"
    params:
        script=script("compare_experiments"),
        code=step_code("compare_experiments"),
        flags=as_flags(CONFIG.compare_experiments),
    shell:
        "python {params.script:q}"
        " --scores {input.scores:q}"
        " --distributions {input.distributions:q}"
        " --calibrations {input.calibrations:q}"
        " --analysis-plan {input.analysis_plan:q}"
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
        test_scores=branch(
            CONFIG.judge_fifth_reader.opens_test_set,
            expand(
                "<results>/score_segmentations/{experiment}/ensemble.csv", experiment=SEGMENTATIONS
            ),
        ),
        votes=RUNS.scored_runs("<results>/score_segmentations/{run}.votes.parquet"),
        test_votes=branch(
            CONFIG.judge_fifth_reader.opens_test_set,
            expand(
                "<results>/score_segmentations/{experiment}/ensemble.votes.parquet",
                experiment=SEGMENTATIONS,
            ),
        ),
        samples=rules.check_samples.output.samples,
        splits=rules.split_patients.output.splits,
        frozen_plan=rules.freeze_plan.output.plan,
    output:
        fifth_reader=report(
            "<results>/judge_fifth_reader/fifth_reader.csv",
            caption="../../report/captions/fifth_reader.rst",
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
        "../../../envs/quorum.yaml"
    params:
        script=script("judge_fifth_reader"),
        code=step_code("judge_fifth_reader"),
        flags=as_flags(access_log=ACCESS_LOG),
    shell:
        "python {params.script:q}"
        " --scores {input.scores:q}"
        " --test-scores {input.test_scores:q}"
        " --votes {input.votes:q} {input.test_votes:q}"
        " --samples {input.samples:q}"
        " --splits {input.splits:q}"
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
        "../../../envs/quorum.yaml"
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


rule score_external_model:
    """Score a model that was trained elsewhere on all nodules, beside their readers."""
    input:
        rules.accept_samples.output.accepted,
        models=RUNS.external_model_files,
        shards=SHARD_FILES,
        analysis_plan=config_file("config/analysis_plan.yaml"),
    output:
        tables=directory("<results>/score_external_model/{model}"),
    log:
        "<logs>/score_external_model/{model}.log",
    benchmark:
        "<benchmarks>/score_external_model/{model}.tsv"
    wildcard_constraints:
        model=r"\w+",
    conda:
        "../../../envs/quorum.yaml"
    threads: 2
    resources:
        **ON_GPU,
        mem_mb=per_attempt(3000),
        runtime=SITE.runtime(240),
    params:
        script=script("score_external_model"),
        code=step_code("score_external_model"),
        python=python,
        flags=as_flags(CONFIG.predict_samples, test_set=SOURCE.kind),
    shell:
        "{params.python} {params.script:q}"
        " --models {input.models:q}"
        " --shards {input.shards:q}"
        " --analysis-plan {input.analysis_plan:q}"
        " --out-tables {output.tables:q}"
        " --name {wildcards.model}"
        " --threads {threads}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule measure_radiomics:
    """Measure radiomic features of a shard's nodules, once per reader's mask."""
    input:
        rules.accept_samples.output.accepted,
        shard="<results>/make_samples/{shard}.h5",
    output:
        features="<results>/measure_radiomics/{shard}.parquet",
    log:
        "<logs>/measure_radiomics/{shard}.log",
    benchmark:
        "<benchmarks>/measure_radiomics/{shard}.tsv"
    conda:
        "../../../envs/quorum.yaml"
    resources:
        mem_mb=per_attempt(2000),
        runtime=SITE.runtime(120),
    params:
        script=script("measure_radiomics"),
        code=step_code("measure_radiomics"),
    shell:
        "python {params.script:q}"
        " --shard {input.shard:q}"
        " --out-features {output.features:q}"
        " > {log:q} 2>&1"


rule score_radiomics:
    """Predict the ratings from radiomic features on which the readers' contours agree."""
    input:
        features=DATA.all_shards("<results>/measure_radiomics/{shard}.parquet"),
        shards=SHARD_FILES,
        splits=rules.split_patients.output.splits,
    output:
        tables=directory("<results>/score_radiomics"),
    log:
        "<logs>/score_radiomics/score_radiomics.log",
    benchmark:
        "<benchmarks>/score_radiomics/score_radiomics.tsv"
    conda:
        "../../../envs/quorum.yaml"
    resources:
        mem_mb=per_attempt(2000),
        runtime=SITE.runtime(20),
    params:
        script=script("score_radiomics"),
        code=step_code("score_radiomics"),
        flags=as_flags(CONFIG.compare_experiments),
    shell:
        "python {params.script:q}"
        " --features {input.features:q}"
        " --shards {input.shards:q}"
        " --splits {input.splits:q}"
        " --out-tables {output.tables:q}"
        " {params.flags}"
        " > {log:q} 2>&1"
