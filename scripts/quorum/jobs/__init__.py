"""What the Snakefile and the command `quorum` need around the steps: studies, locks, progress.

A job's command, memory and time limit are in its rule, in workflow/rules.
"""
