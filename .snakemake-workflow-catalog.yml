# For the Snakemake workflow catalogue: https://snakemake.github.io/snakemake-workflow-catalog
usage:
  mandatory-flags:
    desc: >-
      None, but the package quorum must be installed; the first run shows the command.
      The default study trains on simulated scans. See config/README.md for others.
    flags: []
  software-stack-deployment:
    conda: true
    apptainer: false
    # A container may not see the installed package.
    apptainer+conda: false
  report: true
