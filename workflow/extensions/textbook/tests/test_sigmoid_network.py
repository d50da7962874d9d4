"""The protocol of Nielsen's first chapter."""

import numpy as np
import pytest

from quorum.results.papers.measuring import PaperInputs
from quorum.results.papers.paper import find_paper
from quorum_textbook.papers.protocols.sigmoid_network.training import SigmoidLayers, summarize_runs
from scripts.download.download_files import download_files


def test_a_step_follows_the_numerical_gradient_of_the_quadratic_cost():
    generator = np.random.default_rng(0)
    network = SigmoidLayers([4, 3, 2], generator)
    inputs = generator.random((5, 4))
    targets = generator.random((5, 2))

    def cost() -> float:
        return ((network.activations(inputs)[-1] - targets) ** 2).sum() / (2 * len(inputs))

    learning_rate = 3.0
    epsilon = 1e-7
    # Each parameter after one step downhill. Its slope is how much the cost changes when that
    # parameter alone is raised by epsilon, in place.
    expected = []
    for values in network.weights + network.biases:
        after_step = values.copy()
        for index in np.ndindex(values.shape):
            before = cost()
            values[index] += epsilon
            after_step[index] -= learning_rate * (cost() - before) / epsilon
            values[index] -= epsilon
        expected.append(after_step)

    network.descend(inputs, targets, learning_rate=learning_rate)
    for values, after_step in zip(network.weights + network.biases, expected, strict=True):
        assert values == pytest.approx(after_step, abs=1e-6)


def test_runs_are_summarised_by_their_best_mean_and_worst_accuracy():
    """Two runs of three epochs; the numbers are how many of 100 digits were right."""
    measurements = summarize_runs(np.array([[90, 96, 94], [70, 80, 86]]), num_digits=100)
    assert {name: measurement.value for name, measurement in measurements.items()} == pytest.approx(
        {
            "best_run.best_epoch": 0.96,
            "mean_run.best_epoch": 0.91,
            "mean_run.last_epoch": 0.90,
            "worst_run.last_epoch": 0.86,
        }
    )
    mean = measurements["mean_run.last_epoch"]
    assert (mean.low, mean.high) == (0.86, 0.94)


def test_a_short_run_on_mnist_learns_and_repeats_itself(real_data, tmp_path):
    paper = find_paper("nielsen2015")
    download_files(files=paper.files, copy=real_data / "mnist", out_folder=tmp_path / "mnist")
    protocol = paper.protocol.replace(num_training_digits=5000, num_epochs=2, seeds=[0, 0])
    measurements = protocol.measure(PaperInputs(files=tmp_path / "mnist"))
    mean = measurements["mean_run.last_epoch"]
    # Both runs have the same seed, so the worst equals the best.
    assert mean.low == mean.high > 0.5
    names = [figure.measurement for figure in paper.figures]
    names += [name for caveat in paper.caveats for name in caveat.measurements.values()]
    assert set(names) <= set(measurements)
