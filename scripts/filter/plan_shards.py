"""Script of the rule plan_shards. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.filter.plan_shards import plan_shards

if __name__ == "__main__":
    run_step(plan_shards)
