r"""Train a perceptron on logic gates: the smallest networks, in the training loop of all others.

Example:
    PYTHONPATH=workflow/extensions/textbook \
    python workflow/extensions/textbook/scripts/learn_gates.py \
        --experiment results/plan_experiment/gates.yaml \
        --out-gates out/gates.csv
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import numpy as np
import torch

from quorum.config.experiment import Experiment
from quorum.core.provenance import step
from quorum.core.tables import Row, write_table
from quorum.learning.training.loop import Trainer
from quorum.learning.training.processes import ProcessGroup, launch
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import MemoryStore, Stores
from quorum.learning.training.task import create_task

INPUTS = np.array([[0, 0], [0, 1], [1, 0], [1, 1]], np.int16)
GATES = {"AND": [0, 0, 0, 1], "OR": [0, 1, 1, 1], "NAND": [1, 1, 1, 0], "XOR": [0, 1, 1, 0]}
"""Each gate's outputs for `INPUTS`."""


@step
def learn_gates(*, experiment: Path, out_gates: Path) -> None:
    """Train a perceptron on logic gates: the smallest networks, in the training loop of all others.

    Each gate has four samples: an image of one pixel with two channels, the gate's inputs.

    Source: Rosenblatt 1958 (doi 10.1037/h0042519); XOR: Minsky and Papert 1969, Perceptrons.

    Args:
        experiment: The file of plan_experiment for a perceptron with two inputs.
        out_gates: Table `gates` to write, one row per gate.
    """
    run = RunSpec(experiment=Experiment.read(experiment), num_channels=INPUTS.shape[1])
    group = launch()
    write_table([_learn_gate(run, gate, group) for gate in GATES], out_gates, "gates")


def _learn_gate(run: RunSpec, gate: str, group: ProcessGroup) -> Row:
    """Return the weights that a perceptron learns for a gate, and its four outputs."""
    store = _truth_table(GATES[gate])
    trainer = Trainer(create_task(run), Stores(store, store), group)
    trainer.fit()

    # The last two tensors of the state are those of the perceptron's only linear layer.
    *_, layer_weights, layer_bias = trainer.network.cpu().state_dict().values()
    weights = layer_weights[0].double().numpy()
    bias = float(layer_bias)
    outputs = (INPUTS @ weights + bias > 0).astype(int)
    return {
        "gate": gate,
        "first_weight": float(weights[0]),
        "second_weight": float(weights[1]),
        "bias": bias,
        "answers": outputs.tolist(),
        "num_right": int((outputs == GATES[gate]).sum()),
    }


def _truth_table(outputs: Sequence[int]) -> MemoryStore:
    """Return a gate's four samples."""
    num_samples, num_channels = INPUTS.shape
    arrays = {
        "image": torch.from_numpy(INPUTS).reshape(num_samples, num_channels, 1, 1, 1),
        "coverage": torch.ones((num_samples, 1, 1, 1), dtype=torch.uint8),
    }
    columns = {
        "num_readers": torch.zeros(num_samples, dtype=torch.int64),
        "coverage_box": torch.tensor([[0, 0, 0, 1, 1, 1]] * num_samples),
        "target": torch.tensor(outputs, dtype=torch.float32)[:, None],
    }
    return MemoryStore([f"{first}{second}" for first, second in INPUTS], arrays, columns)


if __name__ == "__main__":
    run_step(learn_gates)
