# Documents to share with the results: Table 1, model card, checklists, one-page summary.
from quorum.report import CARD_FILES, LOOK, TEMPLATES, templates_digest

CARD_TABLES = [
    "<results>/describe_splits/table1.csv",
    "<results>/describe_splits/performance.csv",
    rules.compare_readers.output.agreement,
    rules.select_nodules.output.attrition,
    rules.compare_experiments.output.summary,
    rules.compare_experiments.output.pairs,
    rules.compare_with_readers.output.fifth_reader,
    *all_shards("<results>/check_images/{shard}.csv"),
    rules.check_samples.output.dropped,
    *all_runs("<results>/score_predictions/{run}.csv"),
]


rule describe_splits:
    """Write Table 1 for each part of the split, and the model's Dice per subgroup."""
    input:
        nodules=rules.select_nodules.output.nodules,
        splits=rules.split_patients.output.splits,
        findings=all_shards("<results>/check_images/{shard}.csv"),
        headers=all_shards("<results>/check_images/{shard}.headers.parquet"),
        scores=all_runs("<results>/score_predictions/{run}.csv"),
    output:
        table1="<results>/describe_splits/table1.csv",
        performance="<results>/describe_splits/performance.csv",
    resources:
        # Measured: 1 s of CPU and 200 MB for 61 series; headers are read one shard at a time.
        mem_mb=grows(1500),
        runtime=grows(10),
    params:
        resamples=config["compare_experiments"]["bootstrap_resamples"],
        seed=config["compare_experiments"]["seed"],
    shell:
        RUN


rule write_cards:
    """Write the model card, data card, methods paragraph, checklists and references."""
    input:
        tables=CARD_TABLES,
        records=all_runs("<results>/train_model/{run}/record.json"),
        datasets=local("config/datasets.yaml"),
    output:
        files=expand("<results>/write_cards/{file}", file=CARD_FILES),
    resources:
        # Measured: 1.2 s of CPU, 150 MB.
        mem_mb=grows(1000),
        runtime=grows(10),
    params:
        templates_digest(TEMPLATES),
        templates_digest(LOOK),
        settings=SETTINGS,
    shell:
        RUN


rule export_encoder:
    """Export the best of several encoders, with a card."""
    input:
        summaries=expand("<results>/score_experiment/{experiment}", experiment=encoders()),
        models=all_runs("<results>/train_model/{run}/model.pt", encoders()),
        splits=rules.split_patients.output.splits,
    output:
        weights="<results>/export_encoder/encoder.pt",
        card="<results>/export_encoder/encoder.md",
    localrule: True
    params:
        templates_digest(TEMPLATES),
    shell:
        RUN


rule write_summary:
    """Write a one-page summary as PDF."""
    input:
        tables=CARD_TABLES,
        records=all_runs("<results>/train_model/{run}/record.json"),
        datasets=local("config/datasets.yaml"),
        shards=SHARD_FILES,
        predictions=all_runs("<results>/predict_samples/{run}.h5"),
    output:
        summary="<results>/write_summary/summary.pdf",
    resources:
        # Measured: 1.8 s of CPU, 200 MB.
        mem_mb=grows(1000),
        runtime=grows(10),
    params:
        settings=SETTINGS,
    shell:
        RUN


rule write_reader:
    """Collect a reader for new scans: final models, with what was measured on held-out patients."""
    input:
        "<results>/write_report",
        FINAL_MODELS,
    output:
        reader=directory("<results>/write_reader"),
    localrule: True
    params:
        templates_digest(TEMPLATES),
        models=reader_models,
    shell:
        RUN
