"""What the Snakefile and the command `quorum` need around the steps: studies, locks, progress."""
