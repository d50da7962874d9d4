# A trial of Snakemake itself; see scripts/quorum/jobs/snakemake_internals.py. Like Quorum's downloads
# and trainings, `expensive` must not be repeated when the setting `run` changes: its param is
# untracked, and its checkpoint writes the same contents again.


rule expensive:
    input:
        lambda wildcards: checkpoints.cheap.get().output.same,
        ancient("changed"),
    output:
        "made_by",
    params:
        lambda wildcards, resources: config["run"],
    shell:
        "echo {params} > {output}"


checkpoint cheap:
    output:
        same="same",
        changed="changed",
    params:
        config["run"],
    shell:
        "echo same > {output.same}; echo {params} > {output.changed}"
