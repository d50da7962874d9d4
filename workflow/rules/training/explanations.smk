# Show where networks look, and what a model without a score predicts.


rule explain_predictions:
    """Compute heat maps for a few nodules, with a sanity check on random weights."""
    input:
        experiment=rules.plan_experiment.output.experiment,
        model=rules.train_model.output.model,
        predictions=RUNS.masks_of_run,
        splits=rules.split_patients.output.splits,
        slices=RUNS.position_slices,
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
        "../../../envs/quorum.yaml"
    threads: 1
    resources:
        # Measured: 1.1 GB; 17 s of CPU for the tiny run.
        mem_mb=RESOURCES.for_samples(3000, bytes_per_vox=15),
        runtime=SITE.runtime(30),
        gpu_share=GPU_SHARE,
    params:
        script=script("explain_predictions"),
        code=step_code("explain_predictions"),
        optional=optional_inputs("predictions", "slices"),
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
    """Show the masks of a model without a score on a few undrawn images."""
    input:
        models=RUNS.previewed_models(),
    output:
        preview=directory("<results>/preview_masks"),
    log:
        "<logs>/preview_masks/preview_masks.log",
    benchmark:
        "<benchmarks>/preview_masks/preview_masks.tsv"
    conda:
        "../../../envs/quorum.yaml"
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
