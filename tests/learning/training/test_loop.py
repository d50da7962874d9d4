"""Single steps checked by hand, the schedule, divergence, and what happens between steps."""

import re
from itertools import pairwise, product
from pathlib import Path
from types import SimpleNamespace

import pytest
import torch
from model_factory import NUM_FOLDS, QUICK, history_of, tiny_settings, tiny_task, weights_of
from task_runs import trainer_on

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.shards import open_shards
from quorum.data.splits.split import run_parts, samples_of
from quorum.learning.tasks.segmentation import task as segmentation
from quorum.learning.training import loop, state
from quorum.learning.training.batches import BatchKey
from quorum.learning.training.checkpoints import save_checkpoint
from quorum.learning.training.optimizers import learning_rate
from quorum.learning.training.processes import ProcessGroup
from quorum.learning.training.store import load_store
from quorum.learning.training.task import create_task

# No augmentation, dropout, schedule, averaging or post-processing: only the batches are random.
WITHOUT_EXTRAS = {
    "crop_vox": QUICK["crop_vox"],
    "flip_axes": [],
    "max_shift_vox": [0, 0, 0],
    "network": {"dropout": 0.0},
    "schedule": {"name": "constant", "warmup_steps": 0},
    "ema_decay": 0.0,
    "postprocess": [],
}
SGD = {"name": "sgd", "learning_rate": 1.0, "weight_decay": 0.0, "momentum": 0.99}
# The first step of Nesterov's momentum 0.99 is 1.99 times the gradient.
FIRST_STEP_FACTOR = 1.99


def train(cohort, out, *, max_steps, **changes) -> dict[str, torch.Tensor]:
    """Return the weights of a run that is only validated after its last step."""
    settings = (
        WITHOUT_EXTRAS | changes | {"max_steps": max_steps, "validate_every_steps": max_steps}
    )
    cohort.train(cohort.write_experiment(**settings), out)
    return weights_of(out)


def initial_weights() -> dict[str, torch.Tensor]:
    return tiny_task(**WITHOUT_EXTRAS).build_network(seed=0).state_dict()


def distance_moved(weights: dict[str, torch.Tensor]) -> float:
    """Return the distance of all weights from their initial values."""
    initial = initial_weights()
    squares = [(weights[name] - initial[name]).double().square().sum() for name in initial]
    return float(sum(squares)) ** 0.5


def test_the_kept_weights_are_the_average_of_those_of_every_step(cohort, tmp_path):
    initial = initial_weights()
    first = train(cohort, tmp_path / "first", max_steps=1)
    second = train(cohort, tmp_path / "second", max_steps=2)
    kept = train(cohort, tmp_path / "average", max_steps=2, ema_decay=0.9)
    for name, value in kept.items():
        # The old average is weighted by (1 + k) / (10 + k) in step k, counted from 0, while that is
        # below `ema_decay`: by 1/10, and then by 2/11.
        average = 0.1 * initial[name] + 0.9 * first[name]
        average = 2 / 11 * average + 9 / 11 * second[name]
        assert torch.allclose(value, average, atol=1e-6), name
    assert any(not torch.equal(value, second[name]) for name, value in kept.items())


def test_a_gradient_is_clipped_to_its_bound(cohort, tmp_path):
    free = train(cohort, tmp_path / "free", max_steps=1, optimizer=SGD, max_gradient_norm=None)
    clipped = train(cohort, tmp_path / "cut", max_steps=1, optimizer=SGD, max_gradient_norm=0.01)
    assert distance_moved(free) > 10 * FIRST_STEP_FACTOR * 0.01
    assert distance_moved(clipped) == pytest.approx(FIRST_STEP_FACTOR * 0.01, rel=1e-3)


def test_two_batches_that_are_accumulated_are_one_of_twice_their_size(cohort, tmp_path):
    # The loss is a mean over nodules, so both halves have equal weight.
    shared = {"max_steps": 1, "losses": {"dice": 1.0, "cross_entropy": 0.0}, "optimizer": SGD}
    whole = train(cohort, tmp_path / "whole", batch_size=4, **shared)
    halves = train(cohort, tmp_path / "halves", batch_size=2, accumulate_batches=2, **shared)
    assert distance_moved(whole) > 0.01
    for name, value in whole.items():
        assert torch.allclose(value, halves[name], atol=1e-5), name


@pytest.mark.parametrize(("name", "half_way"), [("cosine", 0.5), ("polynomial", 0.5**0.9)])
def test_the_learning_rate_warms_up_and_falls(name, half_way):
    """Step 55 is half-way through the decay, where the rate is `half_way` times its peak."""
    settings = tiny_settings(max_steps=100, schedule={"name": name, "warmup_steps": 10})
    rates = [learning_rate(settings, step) for step in range(100)]
    peak = settings.optimizer.learning_rate
    assert max(rates) == rates[10] == pytest.approx(peak)
    assert all(earlier < later for earlier, later in pairwise(rates[:11]))
    assert all(earlier > later for earlier, later in pairwise(rates[10:]))
    assert 0 < rates[-1] < peak / 20
    assert rates[55] == pytest.approx(peak * half_way)


def test_an_inverse_time_schedule_halves_the_rate_after_one_over_decay_steps():
    schedule = {"name": "inverse_time", "warmup_steps": 10, "decay": 0.05}
    settings = tiny_settings(max_steps=100, schedule=schedule)
    peak = settings.optimizer.learning_rate
    rates = [learning_rate(settings, step) for step in (10, 30, 70)]
    assert rates == pytest.approx([peak, peak / 2, peak / 4])


def test_a_constant_learning_rate_stays_at_its_peak():
    settings = tiny_settings(max_steps=100, schedule={"name": "constant"})
    assert learning_rate(settings, 99) == settings.optimizer.learning_rate


def test_a_nan_loss_is_reported_with_its_samples_and_the_last_checkpoint(
    cohort, tmp_path, monkeypatch
):
    loss = segmentation.NoduleTask.loss
    factors = iter([1, 1, 1, 1, float("nan")])
    monkeypatch.setattr(segmentation.NoduleTask, "loss", lambda *args: loss(*args) * next(factors))
    experiment = cohort.write_experiment(checkpoint_every_steps=2, max_steps=6)
    with pytest.raises(InputError, match="the loss became nan at step 5 on the samples") as caught:
        cohort.train(experiment, tmp_path)

    # Sample the batch of step 5 again; batches count from 0.
    cubes = open_shards(cohort.shards)
    indices = samples_of(
        cubes, read_table(cohort.splits, "splits"), run_parts(fold=0, num_folds=NUM_FOLDS).train
    )
    store = load_store(cubes, indices)
    spec = tiny_task().sample_batch(store, BatchKey(seed=0, number=4))
    sample_ids = sorted(store.sample_id[row] for row in spec.sample.tolist())
    assert f"on the samples {', '.join(sample_ids)};" in str(caught.value)
    checkpoint = Path(re.search(r"last good checkpoint: (\S+)\)", str(caught.value))[1])
    assert checkpoint.is_file()
    assert checkpoint.name.startswith("step00000004-")


def test_a_nan_gradient_stops_the_run_before_any_checkpoint(cohort, tmp_path, monkeypatch):
    monkeypatch.setattr(torch.nn.utils, "clip_grad_norm_", lambda *_, **__: torch.tensor(torch.nan))
    with pytest.raises(InputError, match="the gradient became nan at step 1 on the samples"):
        cohort.train(cohort.write_experiment(), tmp_path)
    assert not list(tmp_path.rglob("step*.pt"))


def test_a_finite_loss_that_explodes_stops_too(cohort, tmp_path):
    experiment = cohort.write_experiment(
        losses={"dice": 0.0, "cross_entropy": 1.0},
        optimizer={"learning_rate": 100000.0, "weight_decay": 0.0},
        max_steps=40,
    )
    with pytest.raises(InputError, match=r"the loss became [0-9.e+]+ at step"):
        cohort.train(experiment, tmp_path)


def test_a_run_that_ends_with_infinite_weights_writes_no_model(cohort, tmp_path, monkeypatch):
    keep_if_best = state.TrainerState.keep_if_best

    def keep_with_overflow(self, *arguments):
        keep_if_best(self, *arguments)
        next(iter(self.best["weights"].values())).fill_(torch.inf)

    monkeypatch.setattr(state.TrainerState, "keep_if_best", keep_with_overflow)
    with pytest.raises(InputError, match=r"diverged.* lower optimizer\.learning_rate"):
        cohort.train(cohort.write_experiment(), tmp_path)
    assert not list(tmp_path.rglob("model.pt"))


def test_arrays_and_weights_are_on_the_trainers_device_and_columns_on_the_cpu(cohort):
    trainer = trainer_on("meta", tiny_task(), load_store(open_shards(cohort.shards), [0, 1, 2]))
    store = trainer.stores.train
    assert {array.device.type for array in store.arrays.values()} == {"meta"}
    assert {column.device.type for column in store.columns.values()} == {"cpu"}
    assert next(trainer.network.parameters()).device.type == "meta"


def test_the_first_processes_dice_is_what_all_go_by(cohort, monkeypatch):
    """Every process follows the first one's Dice, even if its own says the opposite.

    The best so far is 0.4. The first process reports 0.3 and then 0.5; this one, the reverse.
    """
    store = load_store(open_shards(cohort.shards), [0, 1, 2])
    trainer = trainer_on("cpu", tiny_task(patience_validations=1), store)
    trainer.state.step = 3
    trainer.state.history = [{"step": 3}]
    trainer.state.best = {"value": 0.4, "step": 1, "weights": {}}
    dice_here = iter((0.5, 0.3))
    dice_of_first = iter((0.3, 0.5))
    monkeypatch.setattr(trainer.task, "validate", lambda *_: {"dice": next(dice_here)})
    fabric = SimpleNamespace(
        world_size=2,
        broadcast=lambda _: {"dice": next(dice_of_first)},
        all_reduce=lambda tensor: tensor,
    )
    trainer.group = ProcessGroup(trainer.device, fabric)

    trainer.validate()
    assert trainer.state.history[-1]["validation_dice"] == 0.3
    assert trainer.state.is_finished(trainer.settings), "no gain, and the patience is 1"
    trainer.validate()
    assert trainer.state.best["value"] == 0.5
    assert trainer.state.num_worse == 0


@pytest.mark.parametrize(("min_age_s", "expected"), [(0.0, [6, 12, 14]), (60.0, [6, 14])])
def test_each_epoch_ends_with_a_checkpoint_unless_the_last_one_is_too_recent(
    cohort, tmp_path, monkeypatch, min_age_s, expected
):
    saved_steps = []

    def note_and_save(folder, step, checkpoint):
        saved_steps.append(step)
        save_checkpoint(folder, step, checkpoint)

    monkeypatch.setattr(state, "MIN_CHECKPOINT_AGE_S", min_age_s)
    monkeypatch.setattr(loop, "save_checkpoint", note_and_save)
    rarely = {"checkpoint_every_steps": 100, "validate_every_steps": 100}
    cohort.train(cohort.write_experiment(max_steps=14, **QUICK, **rarely), tmp_path)
    # Twelve training nodules in batches of two make epochs of six steps.
    assert history_of(tmp_path)["epoch"].tolist() == [0] * 6 + [1] * 6 + [2] * 2
    assert saved_steps == expected


def test_a_long_run_shows_an_early_validation_that_chooses_no_weights(cohort, monkeypatch):
    monkeypatch.setattr(state, "PREVIEW_STEP", 1)
    store = load_store(open_shards(cohort.shards), [0, 1, 2])
    trainer = trainer_on("cpu", tiny_task(max_steps=3, validate_every_steps=3), store)
    dice = iter((0.9, 0.5))
    monkeypatch.setattr(trainer.task, "validate", lambda *_: {"dice": next(dice)})
    trainer.fit()
    assert [row.get("validation_dice") for row in trainer.state.history] == [0.9, None, 0.5]
    assert trainer.state.best["step"] == 3


@pytest.mark.parametrize("saving_s", [2, 60])
@pytest.mark.parametrize("last_step", [123_457, 250_000])
def test_checkpoints_take_little_of_a_long_run_and_never_miss_its_end(
    cohort, tmp_path, monkeypatch, saving_s, last_step
):
    """Six steps a second on a simulated clock. SIGTERM ends the shorter run."""
    saved_steps = []
    store = load_store(open_shards(cohort.shards), [0, 1, 2])
    task = tiny_task(max_steps=250_000, checkpoint_every_steps=1000, has_validation_fold=False)
    clock = SimpleNamespace(monotonic=lambda: 0)
    monkeypatch.setattr(loop, "time", clock)
    monkeypatch.setattr(loop, "save_checkpoint", lambda _, step, __: saved_steps.append(step))
    trainer = trainer_on("cpu", task, store, checkpoint_folder=tmp_path)
    clock.monotonic = lambda: trainer.step / 6 + saving_s * len(saved_steps)
    trainer.state.history = [{"epoch": 0}]
    for step in [*range(100, last_step, 100), last_step]:
        trainer.state.step = step
        trainer.must_stop = step == last_step < 250_000
        trainer._save_and_validate()
    assert 0.005 < saving_s * len(saved_steps) / clock.monotonic() < 0.02
    assert saved_steps[-1] == last_step


def test_no_two_runs_share_their_initial_weights_or_their_batches(cohort):
    store = load_store(open_shards(cohort.shards), range(8))
    weights, crops = set(), set()
    for fold, seed in product(range(3), range(2)):
        task = create_task(tiny_task().run.replace(fold=fold, seed=seed))
        trainer = trainer_on("cpu", task, store)
        spec = task.sample_batch(store, BatchKey(trainer.seed, number=0))
        weights.add(float(next(trainer.network.parameters()).detach().sum()))
        crops.add(spec.noise_seed)
    assert len(weights) == len(crops) == 6
