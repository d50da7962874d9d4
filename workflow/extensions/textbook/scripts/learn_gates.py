r"""Train a perceptron on logic gates: the smallest networks, in the training loop of all others.

Example:
    PYTHONPATH=workflow/extensions/textbook \
    python workflow/extensions/textbook/scripts/learn_gates.py \
        --experiment results/plan_experiment/gates.yaml \
        --out-gates out/gates.csv
"""

from quorum.core.command_line import run_step
from quorum_textbook.steps.learn_gates import learn_gates

if __name__ == "__main__":
    run_step(learn_gates)
