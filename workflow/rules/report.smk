# The HTML report.
from quorum.report import HEADLINES, LOOK, NIIVUE, SECTIONS, templates_digest


report: caption("workflow")


rule write_report:
    """Write the HTML report."""
    input:
        tables=joined(
            rules.check_samples.output,
            COHORT.values(),
            branch(
                config["experiments"],
                [
                    rules.split_patients.output.splits,
                    rules.list_runs.output.runs,
                    *all_runs("<results>/train_model/{run}/history.csv", config["experiments"]),
                    *task_tables(),
                    *painted_volumes(),
                    *attacked(),
                    *explanations("sanity.csv"),
                    *explanations("tests.csv"),
                    *explanations("evidence.csv"),
                ],
            ),
            branch(
                OUTLINES,
                [
                    *scored_runs("<results>/score_predictions/{run}.csv"),
                    *scored_runs("<results>/score_predictions/{run}.distributions.csv"),
                    *all_runs("<results>/predict_samples/{run}.gains.csv"),
                    *rules.compare_experiments.output,
                    *rules.compare_with_readers.output,
                ],
            ),
            branch(OUTLINES and COHORT, rules.describe_splits.output),
            branch(OUTLINES and PUBLISHED, papers_table),
            branch("perceptron" in config["experiments"], rules.learn_gates.output.gates),
            branch(
                MARKS["xml"],
                [
                    rules.read_xml.output.sessions,
                    rules.compare_sources.output.matches,
                    rules.count_nodules.output.four_readers,
                ],
            ),
            # Not built by default; the report includes it if it exists.
            branch(
                Path(whole_path("<results>/compare_networks/networks.csv")).is_file(),
                rules.compare_networks.output.networks,
            ),
            branch(
                Path(whole_path("<results>/score_radiomics")).is_dir(),
                rules.score_radiomics.output.tables,
            ),
        ),
        shards=SHARD_FILES,
        predictions=[
            *all_runs("<results>/predict_samples/{run}.h5"),
            *nnunet_runs("<results>/train_nnunet/{run}.h5"),
        ],
        explanations=explanations("h5"),
        handed=joined(
            branch(OUTLINES and COHORT, [*rules.write_cards.output, *rules.write_summary.output]),
            branch(encoders(), rules.export_encoder.output.card),
        ),
        datasets=local("config/datasets.yaml"),
    output:
        report=report(
            directory("<results>/write_report"),
            patterns=["assets/figures/{figure}.svg"],
            caption=caption("figures"),
            category="Figures",
            labels={"figure": "{figure}"},
        ),
    resources:
        # Measured: 230 MB and 18 s for 706 real nodules and six experiments.
        mem_mb=grows(2000),
        runtime=grows(20),
    params:
        code_digest(
            *map(SECTIONS.module_name, SECTIONS.files()),
            *map(HEADLINES.module_name, HEADLINES.files()),
        ),
        templates_digest(LOOK),
        viewer=NIIVUE if NIIVUE.is_file() else "",
        max_viewer_nodules=config["write_report"]["max_viewer_nodules"],
        settings=SETTINGS,
        benchmarks=whole_path("<benchmarks>"),
    shell:
        RUN
