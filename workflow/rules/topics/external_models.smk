# Models that this study doesn't train: another study's, or any tool's masks.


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
        "../../../envs/quorum.yaml"
    threads: 2
    resources:
        **ON_GPU,
        mem_mb=per_attempt(3000),
        runtime=SITE.runtime(240),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("predict_external"),
        python=python,
        settings=as_flags(CONFIG.predict_samples),
    shell:
        "{params.python} {params.scripts:q}/evaluate/predict_external.py {params.files}"
        " --name {wildcards.model} --threads {threads} {params.settings} > {log:q} 2>&1"


rule import_masks:
    """Store an external model's masks of a held-out fold, or of the test set, as predictions."""
    input:
        rules.accept_samples.output.accepted,
        listed=rules.list_samples.output.samples,
        description=rules.list_samples.output.description,
        statement=branch(SOURCE.kind == "folder", rules.list_samples.output.statement),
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
        "../../../envs/quorum.yaml"
    resources:
        mem_mb=RESOURCES.for_files(3000, bytes_per_vox=25, kb_per_image=20),
        runtime=SITE.runtime(60, RESOURCES.minutes("fold", ms_per_image=300, ns_per_file_vox=500)),
    params:
        scripts=SCRIPTS,
        files=file_flags,
        code=step_code("import_masks"),
        masks=RUNS.mask_folder,
        digest=RUNS.masks_digest,
    shell:
        "python {params.scripts:q}/evaluate/import_masks.py {params.files} --masks {params.masks:q}"
        " --name {wildcards.model} > {log:q} 2>&1"
