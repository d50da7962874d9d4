# Documents to share with the results: Table 1, and exported models' cards.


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
        scores=RUNS.all_runs("<results>/score_segmentations/{run}.csv"),
    output:
        table1="<results>/describe_splits/table1.csv",
        performance="<results>/describe_splits/performance.csv",
    log:
        "<logs>/describe_splits/describe_splits.log",
    benchmark:
        "<benchmarks>/describe_splits/describe_splits.tsv"
    conda:
        "../../../envs/quorum.yaml"
    resources:
        # Measured: 1 s of CPU and 200 MB for 61 series; headers are read one shard at a time.
        mem_mb=per_attempt(1500),
        runtime=SITE.runtime(10),
    params:
        script=script("describe_splits"),
        code=step_code("describe_splits"),
        optional=optional_inputs("series", "dropped", "issues", "headers"),
        flags=as_flags(CONFIG.compare_experiments),
    shell:
        "python {params.script:q}"
        " --nodules {input.nodules:q}"
        " --splits {input.splits:q}"
        " {params.optional}"
        " --scores {input.scores:q}"
        " --out-table1 {output.table1:q}"
        " --out-performance {output.performance:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule export_encoder:
    """Export the best of several encoders, with a card."""
    input:
        summaries=expand("<results>/score_other_tasks/{experiment}", experiment=ENCODERS),
        models=RUNS.all_runs("<results>/train_model/{run}/model.pt", ENCODERS),
        splits=rules.split_patients.output.splits,
    output:
        weights="<results>/export_encoder/encoder.pt",
        card="<results>/export_encoder/encoder.md",
    log:
        "<logs>/export_encoder/export_encoder.log",
    benchmark:
        "<benchmarks>/export_encoder/export_encoder.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        script=script("export_encoder"),
        code=step_code("export_encoder"),
        templates=files_digest(CARD_TEMPLATES),
    shell:
        "python {params.script:q}"
        " --summaries {input.summaries:q}"
        " --models {input.models:q}"
        " --splits {input.splits:q}"
        " --out-weights {output.weights:q}"
        " --out-card {output.card:q}"
        " > {log:q} 2>&1"


rule export_pretrained:
    """Package final models as the pretrained models, with a model card."""
    input:
        "<results>/write_report",
        needed_input(STUDY, needed_reports(STUDY)),
        models=needed_input(STUDY, [*needed_final_models(STUDY), *FINAL_MODELS]),
    output:
        pretrained=directory("<results>/export_pretrained"),
    log:
        "<logs>/export_pretrained/export_pretrained.log",
    benchmark:
        "<benchmarks>/export_pretrained/export_pretrained.tsv"
    localrule: True
    conda:
        "../../../envs/quorum.yaml"
    params:
        script=script("export_pretrained"),
        code=step_code("export_pretrained"),
        templates=files_digest(CARD_TEMPLATES),
    shell:
        "QUORUM_DEVICE=cpu python {params.script:q}"
        " --models {input.models:q}"
        " --out-pretrained {output.pretrained:q}"
        " > {log:q} 2>&1"
