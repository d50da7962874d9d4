from quorum_self_supervised import ENCODER_CARD_TEMPLATES, require_encoders
from quorum_self_supervised.settings import ConvEncoderConfig

ENCODERS = [
    name for name in RUNS.scored if isinstance(RUNS.settings_of(name).network, ConvEncoderConfig)
]


rule export_encoder:
    """Export the best of several encoders, with a card."""
    input:
        summaries=expand("<results>/score_other_tasks/{experiment}", experiment=ENCODERS),
        models=lambda wildcards: RUNS.all_runs(
            "<results>/train_model/{run}/model.pt", require_encoders(ENCODERS)
        ),
        splits=rules.split_patients.output.splits,
        names=branch(SOURCE.has_private_names, rules.list_samples.output.names),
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
        scripts=scripts_beside(workflow.snakefile),
        files=file_flags,
        code=step_code("export_encoder"),
        templates=files_digest(ENCODER_CARD_TEMPLATES),
    shell:
        "python {params.scripts:q}/export_encoder.py {params.files} > {log:q} 2>&1"


if len(ENCODERS) > 1:
    REPORT_DOCUMENTS.append(rules.export_encoder.output.card)
