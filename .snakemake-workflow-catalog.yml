# For the Snakemake workflow catalogue: https://snakemake.github.io/snakemake-workflow-catalog
usage:
  mandatory-flags:
    desc: None; the default study trains on simulated scans. See config/README.md for others.
    flags: []
  software-stack-deployment:
    conda: true
    apptainer: false
    apptainer+conda: true
  report: true
