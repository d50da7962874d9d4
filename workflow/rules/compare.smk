# Compare the masks of any readers and models, shard by shard: `quorum compare` for large sets.
from quorum.agreement.page import COMPARISON_TEMPLATES
from quorum.jobs.inputs.masks import MaskInputs

with one_line_errors():
    MASKS = MaskInputs(CONFIG)


rule download_collection:
    """Download and verify a whole public collection, with its readers' masks."""
    input:
        series="<results>/list_dataset/{dataset}.csv",
    output:
        folder=directory("<results>/download_collection/{dataset}"),
    log:
        "<logs>/download_collection/{dataset}.log",
    benchmark:
        "<benchmarks>/download_collection/{dataset}.tsv"
    # Compute nodes may have no network.
    localrule: True
    conda:
        "../../envs/quorum.yaml"
    params:
        script=script("download_collection"),
        flags=as_flags(source="idc", partial=resolve("<results>/.partial")),
        server=untracked_flags(endpoint=SOURCE.endpoint),
    shell:
        "python {params.script:q}"
        " --series {input.series:q}"
        " --out-folder {output.folder:q}"
        " {params.server}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule list_masks:
    """Describe a folder of readers' masks, and match the models' masks to its cases."""
    input:
        folder=MASKS.folder,
    output:
        cases="<results>/list_masks/cases.json",
    log:
        "<logs>/list_masks/list_masks.log",
    benchmark:
        "<benchmarks>/list_masks/list_masks.tsv"
    conda:
        "../../envs/quorum.yaml"
    threads: 2
    resources:
        mem_mb=per_attempt(4000),
        runtime=SITE.runtime(240),
    params:
        script=script("list_masks"),
        code=step_code("list_masks"),
        files=MASKS.files_digest,
        flags=as_flags(
            listing=CONFIG.list_masks, reader_names=CONFIG.compare_mask_folder.reader_names
        ),
    shell:
        "python {params.script:q}"
        " --folder {input.folder:q}"
        " --out-cases {output.cases:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule compare_mask_folder:
    """Compare the masks in one shard of cases, and write their consensus."""
    input:
        cases="<results>/list_masks/cases.json",
    output:
        folder=directory("<results>/compare_mask_folder/shard{number}"),
    log:
        "<logs>/compare_mask_folder/shard{number}.log",
    benchmark:
        "<benchmarks>/compare_mask_folder/shard{number}.tsv"
    wildcard_constraints:
        number=r"\d+",
    conda:
        "../../envs/quorum.yaml"
    resources:
        mem_mb=per_attempt(4000),
        runtime=SITE.runtime(240),
    params:
        script=script("compare_mask_folder"),
        code=step_code("compare_mask_folder"),
        # A corrected mask leaves the list of cases as it is.
        files=MASKS.files_digest,
        flags=as_flags(
            num_shards=CONFIG.list_masks.num_shards,
            ties=CONFIG.compare_mask_folder.ties,
            tolerance_mm=CONFIG.compare_mask_folder.tolerance_mm,
            min_lesion_mm=CONFIG.compare_mask_folder.min_lesion_mm,
        ),
    shell:
        "python {params.script:q}"
        " --cases {input.cases:q}"
        " --shard {wildcards.number}"
        " --out-folder {output.folder:q}"
        " {params.flags}"
        " > {log:q} 2>&1"


rule write_comparison:
    """Write a comparison's tables, page and methods."""
    input:
        cases="<results>/list_masks/cases.json",
        shards=MASKS.shards,
        ratings=branch(MASKS.ratings, MASKS.ratings),
        subgroups=branch(MASKS.subgroups, MASKS.subgroups),
    output:
        folder=directory("<results>/write_comparison"),
    log:
        "<logs>/write_comparison/write_comparison.log",
    benchmark:
        "<benchmarks>/write_comparison/write_comparison.tsv"
    conda:
        "../../envs/quorum.yaml"
    resources:
        mem_mb=per_attempt(4000),
        runtime=SITE.runtime(60),
    params:
        script=script("write_comparison"),
        code=step_code("write_comparison"),
        templates=files_digest(THEME, COMPARISON_TEMPLATES),
        optional=optional_inputs("ratings", "subgroups"),
        flags=as_flags(CONFIG.compare_mask_folder),
    shell:
        "python {params.script:q}"
        " --cases {input.cases:q}"
        " --shards {input.shards:q}"
        " {params.optional}"
        " --out-folder {output.folder:q}"
        " {params.flags}"
        " > {log:q} 2>&1"
