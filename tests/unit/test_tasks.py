"""Short tasks in the common training loop: a regression, and two with their own update steps."""

import pandas as pd
import pytest
import torch
from model_factory import made_store, tiny_settings
from terminations import sigterm_kept

from quorum.core.errors import InputError
from quorum.tasks import make_plan
from quorum.training.batches import Steps
from quorum.training.checkpoints import load_newest
from quorum.training.crops import cut_batch, middle_crops, training_crop
from quorum.training.loop import Run
from quorum.training.processes import launch
from quorum.training.task import Task


class MeanBrightness(Task):
    """One number per sample: the mean brightness of its crop."""

    ARRAYS = ("image", "coverage")
    BEST = ("error", "min")

    def cut(self, store, draw):
        """Return crops and their means."""
        inputs, _, _ = cut_batch(store, draw, training_crop(self.settings), self.settings)
        return inputs, inputs.flatten(1).mean(1)

    def loss(self, run, batch):
        """Return the mean squared error."""
        inputs, wanted = batch
        return (run.predict(inputs).flatten(1).mean(1) - wanted).square().mean()

    def validate(self, predict, store):
        """Return the mean absolute error."""
        return {"error": float(self.score(predict, store, {})["error"].mean())}

    def score(self, predict, store, model):
        """Return each sample's mean as predicted by the network, and the error."""
        found, wanted = [], []
        for _, inputs, *_ in middle_crops(store, self.settings):
            found += predict(inputs).flatten(1).mean(1).tolist()
            wanted += inputs.flatten(1).mean(1).tolist()
        scores = pd.DataFrame({"found": found, "wanted": wanted})
        return scores.assign(error=(scores["found"] - scores["wanted"]).abs())


class Adversaries(Task):
    """Two networks, each with an optimizer: one generates numbers, the other detects them."""

    def build(self, seed, device="cpu"):
        """Return both."""
        torch.manual_seed(seed)
        return torch.nn.ModuleDict({k: torch.nn.Linear(1, 1) for k in ("maker", "judge")})

    def optimizers(self, network):
        """Return one for each."""
        # The discriminator's weight decay damps oscillations between the two.
        pairs = zip(network.values(), (0.0, 0.3), strict=True)
        return [torch.optim.SGD(one.parameters(), lr=0.1, weight_decay=w) for one, w in pairs]

    def cut(self, store, draw):
        """Return real numbers."""
        return torch.full((len(draw.sample), 1), 3.0)

    def step(self, run, batches):
        """Update the discriminator, then the generator."""
        told = torch.nn.functional.softplus
        for real in batches:
            made = run.network["maker"](torch.randn(real.shape))
            judge = run.network["judge"]
            judged = run.backward((told(-judge(real)) + told(judge(made.detach()))).mean())
            run.update(run.optimizers[1])
            fooled = run.backward(told(-judge(made)).mean())
            run.update(run.optimizers[0])
        return {"loss": fooled, "loss_judge": judged}

    def validate(self, predict, store):
        """Return the distance between the means of generated and real numbers."""
        return {"loss": 0.0}


class OwnGradient(Adversaries):
    """An update rule instead of a loss: each weight moves towards 1."""

    def step(self, run, batches):
        """Set the gradients by hand."""
        for network, optimizer in zip(run.network.values(), run.optimizers, strict=True):
            for weight in network.parameters():
                weight.grad = weight.detach() - 1
            run.update(optimizer)
        return {"loss": 1.0}


@pytest.fixture(scope="module")
def store():
    """Sixteen samples of different, uniform brightness."""
    torch.manual_seed(0)
    hu = torch.randint(-900, 300, (16, 1, 1, 1)) + torch.randint(-50, 50, (16, 20, 40, 40))
    return made_store((hu > 0).numpy(), hu.numpy())


def run_of(kind, store, **options):
    """Return a run of a task."""
    constant = {"name": "constant", "warmup_steps": 0}
    settings = tiny_settings(schedule=constant, **options.pop("changes", {}))
    # The default's normalisation would remove the brightness.
    settings["network"] = {
        "name": "class_map",
        "channels": [4, 8],
        "strides": [2, 2],
        "dropout": 0.0,
    }
    plan = {"settings": settings, "consensus": "majority"}
    return Run(kind(plan), 0, stores=(store, store), fabric=launch(), **options)


@pytest.mark.slow
def test_a_toy_task_learns_resumes_exactly_and_scores(store, tmp_path):
    changes = {"max_steps": 60, "validate_every_steps": 15, "checkpoint_every_steps": 5}
    changes |= {"optimizer": {"learning_rate": 0.02}, "ema_decay": 0.5}
    runs = {}
    with sigterm_kept():
        for name in ("calm", "hit"):
            folder = tmp_path / name
            folder.mkdir()
            runs[name] = run_of(MeanBrightness, store, folder=folder, changes=changes)
            if name == "hit":
                end = runs[name].advance
                runs[name].advance = lambda step, parts, run=runs[name], end=end: (
                    end(step, parts) if step < 17 else run.on_sigterm() or end(step, parts)
                )
            runs[name].train()
        assert runs["hit"].state.step == 18
        state = load_newest(tmp_path / "hit")
        runs["hit"] = run_of(
            MeanBrightness, store, folder=tmp_path / "hit", state=state, changes=changes
        )
        runs["hit"].train()
    calm, hit = (
        pd.DataFrame(run.state.history).drop(columns="duration_s") for run in runs.values()
    )
    pd.testing.assert_frame_equal(calm, hit)
    errors = calm["validation_error"].dropna()
    assert len(errors) == 4
    assert errors.iloc[-1] < errors.iloc[0] / 2
    run = runs["hit"]
    with torch.inference_mode():
        scores = run.task.score(run.speed.predictor(run.average.module), store, {})
    assert scores["error"].mean() == pytest.approx(errors.iloc[-1])
    assert list(run.task.summarize(scores, resamples=1, seed=0)) == ["segmentation_scores"]


def test_two_networks_are_updated_in_turn(store):
    run = run_of(Adversaries, store, changes={"optimizer": {"learning_rate": 0.1}})
    steps, made = Steps(run.task, store, 0), []
    for number in range(300):
        assert set(run.do_step(*steps[number])) == {"loss", "loss_judge"}
        made.append(float(run.network["maker"].bias.detach()))
    assert made[-1] == pytest.approx(3.0, abs=0.5)


def test_a_task_may_set_its_gradients_itself(store):
    run = run_of(OwnGradient, store, changes={"optimizer": {"learning_rate": 0.1}})
    steps = Steps(run.task, store, 0)
    for number in range(50):
        run.do_step(*steps[number])
    for weight in run.network["maker"].parameters():
        torch.testing.assert_close(weight.detach(), torch.ones_like(weight), atol=0.05, rtol=0)


def test_an_unknown_task_or_key_is_told_with_the_nearest():
    for task, words in (
        ({"name": "segmentatoin"}, "the task 'segmentatoin' is unknown; expected 'segmentation'"),
        ({"name": "classification", "labels": "a"}, "key 'labels' is unknown; expected 'label'"),
    ):
        with pytest.raises(InputError, match=words):
            make_plan("tiny", {**tiny_settings(), "task": task}, "majority")
