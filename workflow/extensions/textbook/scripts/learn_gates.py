"""Script of the rule learn_gates. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum_textbook.steps.learn_gates import learn_gates

if __name__ == "__main__":
    run_step(learn_gates)
