# Write what is shared: Table 1, the cards, and the HTML report.
from quorum.config.published import PUBLISHED
from quorum.jobs.params import plugin_modules
from quorum.results.report import CARD_FILES, CARD_TEMPLATES, NIIVUE, SECTIONS, SUMMARIES
from quorum.results.report.folders import report_template_folders

SCORES_MASKS = bool(RUNS.scored_runs("{run}"))
OTHER_TASKS = [name for name in RUNS.scored if name not in RUNS.segmentations]


rule describe_splits:
    """Write Table 1 for each part of the split, and the model's Dice per subgroup."""
    input:
        nodules=rules.select_nodules.output.nodules,
        splits=rules.split_patients.output.splits,
        series=rules.list_series.output.series,
        dropped=rules.list_samples.output.dropped,
        issues=branch(SERIES_RULE, DATA.all_shards("<results>/check_images/{shard}.csv")),
        headers=branch(
            SERIES_RULE, DATA.all_shards("<results>/check_images/{shard}.headers.parquet")
        ),
        scores=RUNS.scored_runs("<results>/score_segmentations/{run}.csv"),
    output:
        table1="<results>/describe_splits/table1.csv",
        performance="<results>/describe_splits/performance.csv",
    log:
        "<logs>/describe_splits/describe_splits.log",
    benchmark:
        "<benchmarks>/describe_splits/describe_splits.tsv"
    conda:
        "../../envs/quorum.yaml"
    resources:
        # Measured: 1 s of CPU and 200 MB for 61 series; headers are read one shard at a time.
        mem_mb=per_attempt(1500),
        runtime=SITE.runtime(10),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("describe_splits"),
        settings=as_flags(CONFIG.compare_experiments),
    shell:
        "python {params.scripts:q}/report/describe_splits.py {params.files} {params.settings}"
        " > {log:q} 2>&1"


# The report shows a section for each kind of table that it is given.
REPORT_TABLES += [path for path in rules.check_samples.output if path.endswith(".csv")]
REPORT_TABLES += COHORT_TABLES.values()
REPORT_TABLES.append(rules.check_masks.output.disagreements)

if CONFIG.make_samples.shape_vox is None:
    REPORT_TABLES += DATA.all_shards("<results>/make_samples/{shard}.pairs.csv")

if CONFIG.uses_folds:
    REPORT_TABLES.append(rules.split_patients.output.splits)

if EXPERIMENTS:
    REPORT_TABLES += [
        *rules.list_runs.output,
        *RUNS.all_runs("<results>/train_model/{run}/history.csv", EXPERIMENTS),
        *expand("<results>/score_other_tasks/{experiment}", experiment=OTHER_TASKS),
        *expand(rules.score_ranking.output, experiment=RUNS.ranked_experiments()),
        *RUNS.training_fits("csv"),
        *RUNS.explanations("sanity.csv"),
        *RUNS.explanations("tests.csv"),
        *RUNS.explanations("evidence.csv"),
    ]

if SCORES_MASKS:
    REPORT_TABLES += [
        *RUNS.scored_runs("<results>/score_segmentations/{run}.csv"),
        *RUNS.scored_runs("<results>/score_segmentations/{run}.distributions.csv"),
        *RUNS.all_runs("<results>/predict_samples/{run}.left_out.csv"),
        *rules.compare_experiments.output,
        *rules.judge_fifth_reader.output,
    ]

if SCORES_MASKS and CONFIG.make_samples.shape_vox is None:
    REPORT_TABLES += [
        *RUNS.scored_runs("<results>/score_segmentations/{run}.lesions.csv"),
        *RUNS.scored_runs("<results>/score_segmentations/{run}.lesion_counts.csv"),
        *RUNS.test_runs("<results>/score_segmentations/{run}.lesions.csv"),
        *RUNS.test_runs("<results>/score_segmentations/{run}.lesion_counts.csv"),
    ]

if SCORES_MASKS and CONFIG.uses_folds and COHORT_TABLES:
    REPORT_TABLES += rules.describe_splits.output

if SOURCE.kind == "folder":
    REPORT_TABLES.append(rules.list_samples.output.review)

if CHECK.is_possible:
    REPORT_TABLES += [rules.check_labels.output.suspects, rules.check_labels.output.widths]

if ROUNDS.segmenters or ROUNDS.classifiers:
    REPORT_TABLES += rules.compare_rounds.output

if IS_XML:
    REPORT_TABLES.append(rules.read_xml.output.sessions)


report: "../report/captions/workflow_phantom.rst" if IS_PHANTOM else "../report/captions/workflow.rst"


rule write_report:
    """Write the HTML report, and the model card, data card, methods, checklists and references."""
    input:
        tables=REPORT_TABLES,
        shards=SHARD_FILES,
        consensus_files=CONSENSUS_FILES,
        predictions=[
            *map(RUNS.prediction_file, RUNS.scored_runs("{run}")),
            # Without held-out cases, the pictures show the masks of training cases.
            *branch(not CONFIG.run_folds, RUNS.training_fits("h5")),
        ],
        suspect_masks=branch(CHECK.is_possible, rules.check_labels.output.predictions),
        explanations=RUNS.explanations("h5"),
        records=RUNS.all_runs("<results>/train_model/{run}/record.json", RUNS.scored),
        documents=REPORT_DOCUMENTS,
        names=rules.list_samples.output.names,
        datasets=config_file("config/datasets.yaml"),
    output:
        report=report(
            directory("<results>/write_report"),
            patterns=["assets/figures/{figure}.svg"],
            caption="../report/captions/figures.rst",
            category="Figures",
            labels={"figure": "{figure}"},
        ),
        cards=expand("<results>/write_cards/{file}", file=CARD_FILES) if RUNS.scored else [],
        # Real names and whole scans lie outside the report's folder, so that no copy has them.
        names="<results>/list_samples/names.js",
        volumes=directory("<results>/list_samples/volumes"),
    log:
        "<logs>/write_report/write_report.log",
    benchmark:
        "<benchmarks>/write_report/write_report.tsv"
    conda:
        "../../envs/quorum.yaml"
    resources:
        # Measured: 230 MB and 18 s for 706 real nodules and six experiments.
        mem_mb=RESOURCES.for_samples(2000, bytes_per_vox=25, kb_per_image=30),
        runtime=SITE.runtime(20, RESOURCES.minutes(ms_per_image=10, ns_per_sample_vox=160)),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code(
            "write_report", CONSENSUS_MODULE, *plugin_modules(SECTIONS), *plugin_modules(SUMMARIES)
        ),
        templates=files_digest(THEME, PUBLISHED, CARD_TEMPLATES, *report_template_folders()),
        settings=as_flags(
            CONFIG.write_report,
            study=STUDY.shareable_config(),
            viewer=NIIVUE if NIIVUE.is_file() else None,
            benchmarks=resolve("<benchmarks>"),
        ),
    shell:
        "python {params.scripts:q}/report/write_report.py {params.files} {params.settings}"
        " > {log:q} 2>&1"
