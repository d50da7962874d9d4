from quorum.jobs.inputs.paths import existing_files
from quorum_ct_reader.pretraining import PRETRAINED_CARD_TEMPLATES, ExportConfig, require_models

with one_line_errors():
    PRETRAINED_EXPORT = ExportConfig.parse(
        CONFIG.extensions.get("export_pretrained", {}), origin="extensions.export_pretrained"
    )


rule export_pretrained:
    """Package final models as the pretrained models, with a model card."""
    input:
        "<results>/write_report",
        lambda wildcards: existing_files(PRETRAINED_EXPORT.earlier_reports),
        models=lambda wildcards: require_models(
            existing_files(PRETRAINED_EXPORT.earlier_models) + FINAL_MODELS
        ),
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
        scripts=scripts_beside(workflow.snakefile),
        files=file_flags,
        code=step_code("export_pretrained"),
        templates=files_digest(PRETRAINED_CARD_TEMPLATES),
    shell:
        "QUORUM_DEVICE=cpu python {params.scripts:q}/export_pretrained.py {params.files}"
        " > {log:q} 2>&1"


# A study that builds on another one packages its final models as pretrained models.
if PRETRAINED_EXPORT.earlier_models and FINAL_MODELS:
    EXTENSION_TARGETS.append(rules.export_pretrained.output.pretrained)
