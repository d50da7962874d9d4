"""A finished training is never lost: a job with its key restores it, and no other job does."""

import shutil
from pathlib import Path
from unittest.mock import Mock

import h5py
import pytest
import torch
import yaml
from model_factory import QUICK, Cohort, history_of, make_cohort, tiny_experiment, weights_of

from quorum import __version__
from quorum.cli import workflow
from quorum.config.experiment import Experiment, ExperimentPlan
from quorum.core import code_digest, provenance, store
from quorum.core.errors import InputError, Preempted
from quorum.core.files import remove, write_text
from quorum.core.store import SAVED_MODELS, ResultStore
from quorum.data.samples.native_masks import digest_native_masks
from quorum.jobs import hooks, snakemake_internals
from quorum.jobs.display import Warnings
from quorum.jobs.stored_results import prepare_store
from quorum.learning.training import restoring, upgrades
from quorum.learning.training.model_files import load_model, load_models
from quorum.learning.training.records import load_record
from quorum.learning.training.saved_models import (
    REPLACING,
    find_model_files,
    list_earlier,
    save_models,
)
from quorum.results.prediction.ensembles import group_runs, is_same_experiment

pytestmark = pytest.mark.integration

RESULTS = Path("results")
SAVED = ResultStore(RESULTS / SAVED_MODELS)
OUT = RESULTS / "train_model/tiny/fold0_seed0"


@pytest.fixture(scope="module")
def cubes(tmp_path_factory) -> Cohort:
    return make_cohort(tmp_path_factory.mktemp("cubes"))


@pytest.fixture
def job(cubes, tmp_path, monkeypatch, caplog):
    """Run train_model as Snakemake does, without its outputs; return whether it has trained."""
    monkeypatch.chdir(tmp_path)
    caplog.set_level("INFO")

    def run(name="tiny", *, keep_models="auto", seed=0, plan=None, splits=cubes.splits, **changes):
        experiment = tiny_experiment(name, **QUICK | {"max_steps": 1} | changes)
        Path("plan.yaml").write_text(yaml.safe_dump(experiment.replace(plan=plan).to_dict()))
        out = RESULTS / "train_model" / name / f"fold0_seed{seed}"
        remove(out)
        caplog.clear()
        arguments = {"saved_models": SAVED.root, "keep_models": keep_models, "splits": splits}
        cubes.train(Path("plan.yaml"), out, seed=seed, **arguments)
        # The rules that follow accept the model.
        load_models([out / "model.pt"], Experiment.read("plan.yaml"), "phantom")
        return "samples, loading" in caplog.text

    return run


def outputs() -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in OUT.iterdir()}


def test_undoing_a_change_brings_the_model_back(job, caplog):
    assert job()
    assert REPLACING not in caplog.text
    first = outputs()
    assert job(max_steps=2, keep_models=True)
    (earlier,) = list_earlier(SAVED)
    assert f"max_steps was 1 and is 2. The old one is in {earlier.folder.parent}" in caplog.text
    assert not job()
    assert outputs() == first


def test_a_forced_run_trains_until_it_has_finished_and_keeps_the_old_model(
    job, caplog, monkeypatch
):
    job()
    prepare_store(RESULTS, due=(), forced=[(OUT / "model.pt").absolute()])
    with monkeypatch.context() as patch, pytest.raises(Preempted):
        patch.setattr("scripts.train.train_model.write_run", Mock(side_effect=Preempted))
        job()
    assert job()
    assert "its training was forced" in caplog.text
    assert len(list_earlier(SAVED)) == 1
    forced = outputs()
    assert not job()
    assert outputs() == forced


def test_what_cannot_change_the_predictions_trains_nothing(job, caplog):
    job()
    assert not job(checkpoint_every_steps=7, gpu_memory_gb=4)
    assert REPLACING not in caplog.text
    job(seed=1, checkpoint_every_steps=7)
    first, second = map(load_model, find_model_files(RESULTS))
    assert is_same_experiment(first.run, second.run)

    assert not job("renamed")
    renamed = RESULTS / "train_model/renamed/fold0_seed0"
    assert set(history_of(renamed)["experiment"]) == {"renamed"}
    assert load_record(renamed / "record.json").run.experiment.name == "renamed"


def test_another_split_or_postprocessing_trains_anew(job, cubes):
    job()
    assert job(postprocess=["holes"], keep_models=True)
    Path("splits.csv").write_text(cubes.splits.read_text().replace("fold4", "test", 1))
    assert job(splits=Path("splits.csv"), keep_models=True)


def test_runs_of_other_samples_form_no_ensemble_until_they_are_restored(job, cubes):
    job()
    # A held-out patient changes the study, but not this fold's models.
    splits = Path("splits.csv")
    splits.write_text(cubes.splits.read_text().replace("fold0", "test", 1))
    job(seed=1, splits=splits)
    files = find_model_files(RESULTS)
    models = [(path, load_model(path)) for path in files]
    with pytest.raises(InputError, match="samples or their split have changed"):
        group_runs(models)
    assert group_runs(models, named=files)[0].files == files

    assert not job(splits=splits)
    assert group_runs(models)[0].files == files
    save_models(RESULTS)
    assert (len(SAVED.own()), list_earlier(SAVED)) == (2, [])


def test_starting_weights_count_by_their_content(job, caplog):
    job()
    torch.save(weights_of(OUT), "a.pt")
    assert job(start_from={"weights": "a.pt"})
    shutil.move("a.pt", "b.pt")
    assert not job(start_from={"weights": "b.pt"})
    torch.save(weights_of(OUT), "b.pt")
    assert job(start_from={"weights": "b.pt"}, keep_models=True)
    assert "the starting weights have changed" in caplog.text
    job(start_from={"weights": "b.pt"}, seed=1)
    torch.save(weights_of(OUT), "b.pt")
    job(start_from={"weights": "b.pt"}, seed=2)
    assert len(list(SAVED.own("fold0_seed1")[0].folder.parent.iterdir())) == 2


def test_a_model_of_other_code_is_kept_on_request_with_its_record(job, monkeypatch, caplog):
    job()
    monkeypatch.setattr(restoring, "code_digest", lambda *_: "second")
    assert job()
    assert "keep_models=true" in caplog.text
    second = outputs()
    monkeypatch.setattr(restoring, "code_digest", lambda *_: "third")
    assert not job(keep_models=True)
    assert not job(), "one request is enough"
    assert outputs() == second


def upgrade(monkeypatch, release: str) -> None:
    """Continue as a later release with other code."""
    monkeypatch.setattr(store, "__version__", release)
    monkeypatch.setitem(provenance.installed_versions(), "quorum", release)
    edit_quorum(monkeypatch, release)
    SAVED.note_release()


def edit_quorum(monkeypatch, code: str) -> None:
    monkeypatch.setattr(restoring, "code_digest", lambda *_: code)
    monkeypatch.setattr(store, "_source_digest", lambda: code)


def test_an_upgrade_keeps_a_model_but_a_later_edit_of_quorum_does_not(job, monkeypatch):
    job()
    job(seed=1)
    first = outputs()
    upgrade(monkeypatch, "98.0")
    assert not job()
    assert outputs() == first
    assert job(seed=1, keep_models=False)
    upgrade(monkeypatch, "99.0")
    edit_quorum(monkeypatch, "edited")
    assert job()


def test_a_model_that_a_release_declares_wrong_is_trained_again_once(job, monkeypatch, caplog):
    job()
    job(seed=1)
    fault = upgrades.Fault(__version__, "mixed up seed 0", lambda run: run.seed == 0)
    monkeypatch.setattr(restoring, "NETWORK_FAULTS", [fault])
    upgrade(monkeypatch, "99.0")
    assert job(keep_models=True)
    assert f"Quorum {__version__} mixed up seed 0. The old one is in" in caplog.text
    assert "keep_models" not in caplog.text
    assert not job()
    assert not job(seed=1)


def test_a_model_is_kept_only_for_its_own_experiment(job, monkeypatch):
    job()
    first = outputs()
    monkeypatch.setattr(restoring, "code_digest", lambda *_: "second")
    assert job("edited", keep_models=True)
    assert not job(keep_models=True)
    assert outputs() == first
    monkeypatch.setattr(restoring, "code_digest", lambda *_: "third")
    assert not job(keep_models=True)
    assert job("edited_again")


def test_an_edit_of_the_step_itself_trains_anew(job, monkeypatch):
    job()
    describe = code_digest._describe

    def describe_edited(definition):
        text, used = describe(definition)
        return "edited" if definition.name == "train_model" else text, used

    monkeypatch.setattr(code_digest, "_describe", describe_edited)
    monkeypatch.setattr(restoring, "code_digest", code_digest.code_digest.__wrapped__)
    assert job()


def test_the_planners_choices_count_as_code_but_the_users_do_not(job):
    plan = ExperimentPlan(choices=(), auto=("ema_decay",))
    job(plan=plan)
    assert not job(plan=plan, ema_decay=0.5, keep_models=True)
    assert job(plan=plan, ema_decay=0.6, gpu_memory_gb=4, keep_models=True)
    assert job(plan=ExperimentPlan(choices=()), ema_decay=0.7, keep_models=True)


def test_a_model_whose_copy_was_deleted_is_saved_again(job):
    job()
    shutil.rmtree(SAVED.root)
    old = outputs()
    save_models(RESULTS)
    save_models(RESULTS)
    assert len(SAVED.own()) == 1
    assert not job()
    assert outputs() == old


def test_a_model_takes_no_second_copy_and_another_study_restores_it(job, cubes, caplog):
    job()
    (RESULTS / "source.json").touch()
    assert SAVED.own()[0].files["model.pt"].samefile(OUT / "model.pt")
    other = ResultStore(RESULTS / "studies/other" / SAVED_MODELS)
    cubes.train(Path("plan.yaml"), other.root.with_name("out"), saved_models=other.root)
    assert f"restored {SAVED.own()[0].folder}" in caplog.text
    assert other.own()[0].is_intact()


def test_a_damaged_copy_is_not_restored(job, caplog):
    job()
    (saved,) = SAVED.own()
    saved.files["history.csv"].write_text("step\n")
    assert job()
    assert "damaged" in caplog.text
    assert not job()


def test_status_lists_earlier_models_and_only_a_flag_deletes_them(job, capsys):
    job()
    job(seed=1)
    job(max_steps=2)
    (earlier,) = list_earlier(SAVED)
    assert len(find_model_files(earlier.folder.parent)) == 2
    (RESULTS / "source.json").touch()
    workflow.status()
    assert str(earlier.folder.parent) in capsys.readouterr().out

    workflow.clean()
    assert list_earlier(SAVED) == [earlier]
    (earlier.folder / "notes.txt").touch()
    workflow.clean(earlier_models=True)
    assert [path.name for path in earlier.folder.iterdir()] == ["notes.txt"]
    assert len(SAVED.own()) == 2


def test_cleaning_spares_the_last_model_of_a_run_that_has_no_outputs(job):
    job()
    job(max_steps=2)
    job()
    remove(OUT)
    workflow.clean(earlier_models=True)
    assert len(SAVED.own()) == 1
    assert not job()


def test_one_voxel_of_an_original_mask_changes_its_digest(tmp_path):
    with h5py.File(tmp_path / "shard.h5", "w") as group:
        values = torch.zeros(2, 4, 4).numpy()
        masks = group.create_dataset("label_map", data=values, chunks=(1, 4, 4), compression="gzip")
        before = digest_native_masks(group)
        masks[1, 2, 2] = 1
        assert digest_native_masks(group) != before


def test_the_console_shows_every_replacement(capsys):
    Warnings().show([f"{REPLACING} of {name}" for name in "abcde"], rule="train_model")
    assert capsys.readouterr().err.count(REPLACING) == 5


def test_a_cluster_jobs_replacement_reaches_snakemakes_console(tmp_path, monkeypatch, capsys):
    write_text(tmp_path / "train_model/unet/fold0_seed0.log", f"train: 9 samples\n{REPLACING}\n")
    monkeypatch.setattr(hooks, "time", Mock(sleep=Mock(side_effect=[None, SystemExit])))
    with pytest.raises(SystemExit):
        hooks._show_replacements([tmp_path])
    assert capsys.readouterr().err == f"{REPLACING}\n"


def test_the_next_major_version_of_snakemake_is_refused(monkeypatch):
    monkeypatch.setattr("importlib.metadata.version", lambda _: "10.0.0")
    with pytest.raises(InputError, match="snakemake<10"):
        snakemake_internals.check_major_version()
