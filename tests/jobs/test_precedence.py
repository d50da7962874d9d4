"""config/config.yaml is only the default study, and `--config` is never ignored silently."""

import re
import shutil
from pathlib import Path

import pytest
from PIL import Image
from workflow_copy import change, planned_jobs, quorum, snakemake

from quorum.config.cohort import SplitConfig
from quorum.core.yaml_files import flatten, load_yaml
from quorum.data.splits.assignments import Assignments
from quorum.jobs import precedence
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.precedence import command_line_warnings, default_study_warnings
from quorum.jobs.results_folder import claim_results
from quorum.jobs.study import Study

RESOLVED = load_yaml(Path(__file__).with_name("resolved_studies.yaml"))
# Paths that have moved, long lists of coordinates, and the list of the planner's keys.
NOT_RECORDED = {"extensions": True, "source": {"known", "ignore_regions"}, "train_model": {"auto"}}
EDITS = {
    "pathvars": {"results": "edited"},
    "source": {"kind": "idc"},
    "select_nodules": {"min_annotations": 2},
    "consensus": "staple",
    "make_samples": {"spacing_mm": [3, 3, 3]},
    "split_patients": {"num_folds": 7},
    "experiments": ["segresnet"],
    "train_model": {"max_steps": 77},
}


def load(*flags, **selection) -> Study:
    return SnakemakeCall.build(flags, **selection).load_study()


@pytest.fixture
def edited(tmp_path, monkeypatch) -> Path:
    """A config/config.yaml in which the user has changed every block."""
    path = Path(shutil.copy(precedence.DEFAULT_STUDY, tmp_path))
    change(path, EDITS)
    monkeypatch.setattr("quorum.jobs.call.DEFAULT_STUDY", path)
    return path


@pytest.fixture
def folder(tmp_path) -> Path:
    for brightness, name in enumerate(("ill", "well")):
        (tmp_path / "mine" / name).mkdir(parents=True)
        Image.new("L", (8, 8), brightness).save(tmp_path / "mine" / name / "1.png")
    return tmp_path / "mine"


def test_the_file_only_spells_out_the_defaults():
    shown = load()
    default = Study.from_config({})
    assert shown.config.replace(train_model={}).to_dict() == default.config.to_dict()
    assert shown.experiment("unet").to_dict() == default.experiment("unet").to_dict()


def test_edits_apply_to_the_default_study_below_the_command_line(edited):
    config = load("--config", "source={kind: node21}", "split_patients={num_folds: 4}").config
    assert (config.consensus, config.train_model.max_steps) == ("staple", 77)
    assert (config.source.kind, config.split_patients.num_folds) == ("node21", 4)


@pytest.mark.parametrize("study", RESOLVED)
def test_a_bundled_study_resolves_as_in_1_2_whatever_the_file_says(study, edited):
    needs_local_copy = RESOLVED[study].get("source", {}).get("root") == "."
    flags = ["--config", "source={root: .}"] if needs_local_copy else []
    loaded = load(*flags, study=study)
    resolved = loaded.config.model_dump(mode="json", exclude_defaults=True, exclude=NOT_RECORDED)
    assert resolved == RESOLVED[study]
    papers = loaded.paper_studies.ready.values()
    assert all(paper.config.train_model.max_steps != 77 for paper in papers)


def test_a_folder_gets_none_of_the_edits(edited, folder):
    alone = Study.from_config({"source": {"kind": "folder", "root": str(folder)}})
    assert load(data=folder).config.to_dict() == alone.config.to_dict()


@pytest.mark.parametrize(
    ("study", "flags", "results"),
    [
        (None, [], "results/studies/mine"),
        ("full", [], "results/studies/mine_full"),
        (None, ["--configfile", "long run.yaml"], "results/studies/mine_long_run"),
        ("full", ["--configfile", "long run.yaml"], "results/studies/mine_full_long_run"),
        ("hippocampus", [], "results/studies/mine_hippocampus"),
        ("full", ["--configfile", "placed.yaml"], "placed"),
        ("hippocampus", ["--config", "pathvars={results: chosen}"], "chosen"),
    ],
)
def test_a_named_study_of_a_folder_has_its_own_results(folder, monkeypatch, study, flags, results):
    monkeypatch.chdir(folder.parent)
    Path("long run.yaml").write_text("train_model: {budget: 600}")
    Path("placed.yaml").write_text("pathvars: {results: placed}")
    assert load(*flags, study=study, data=folder).config.results == Path(results)


def test_a_new_study_of_a_folder_has_the_earlier_split_unless_the_user_sets_another(
    folder, monkeypatch
):
    monkeypatch.chdir(folder.parent)
    Path(".snakemake").mkdir()
    first = load(data=folder).config
    claim_results(first.results, first.source)
    earlier = SplitConfig(test_fraction=0.3, num_folds=3, seed=7)
    Assignments(config=earlier).save(first.results / "split_patients/assignments.json")

    full = load(study="full", data=folder).config
    assert (full.split_patients, full.run_folds) == (earlier, (0, 1, 2))
    reseeded = load("--config", "split_patients={seed: 1}", study="full", data=folder).config
    assert reseeded.split_patients == earlier.replace(seed=1)

    other_folder = shutil.copytree(folder, folder.with_name("other"))
    Image.new("L", (8, 8), 9).save(other_folder / "ill/2.png")
    assert load(data=other_folder).config.split_patients.seed == 0

    # Its own split comes first, so that another study's change doesn't repeat its training.
    claim_results(full.results, full.source)
    own = earlier.replace(seed=2)
    Assignments(config=own).save(full.results / "split_patients/assignments.json")
    assert load(study="full", data=folder).config.split_patients == own


@pytest.mark.slow
def test_plain_snakemake_writes_a_named_study_of_a_folder_to_the_same_place(project, folder):
    flags = ["-n", "samples", "--configfile", "config/studies/hippocampus.yaml"]
    printed = snakemake(project, *flags, "--config", f"source={{kind: folder, root: {folder}}}")
    assert set(re.findall(r"results/studies/(\w+)", printed.stdout)) == {"mine_hippocampus"}


def test_a_folder_that_the_file_names_keeps_its_planner(edited, folder):
    change(edited, {"source": {"kind": "folder", "root": str(folder)}})
    study = load()
    assert "max_steps" in study.config.train_model.auto
    assert study.config.make_samples.spacing_mm is None
    assert "only its blocks source and pathvars" in default_study_warnings(study, {})[0]


def test_the_file_leaves_the_voxel_size_to_a_study_that_is_fine_tuned():
    command_line = {"train_model": {"start_from": {"study": "earlier"}}}
    content = precedence.with_default_study(command_line, precedence.DEFAULT_STUDY)
    assert list(content["make_samples"]) == ["shape_vox"]


def test_every_spelling_of_the_flags_counts(tmp_path):
    (tmp_path / "a.yaml").write_text("seeds: [3]")
    (tmp_path / "b.yaml").write_text("run_folds: [2]")
    flags = ["--configfile", f"{tmp_path}/a.yaml", f"--configfile={tmp_path}/b.yaml", "samples"]
    flags += ["--config=consensus=staple", "-C", "experiments=[ball]"]
    config = load(*flags, study="nodules").config
    assert (config.source.kind, config.seeds, config.run_folds) == ("node21", (3,), (2,))
    assert (config.consensus, config.experiments) == ("staple", ("ball",))


def study_of_file(experiment: str, command_line, tmp_path, monkeypatch) -> Study:
    """Return a study with one experiment's file, and values as text, as Snakemake passes them."""
    monkeypatch.chdir(tmp_path)
    Path("config/experiments").mkdir(parents=True)
    Path("config/experiments/mine.yaml").write_text(experiment)
    content = {"experiments": ["ball", "mine"], **command_line}
    return Study.from_config(precedence.with_command_line(content, [], command_line))


@pytest.mark.parametrize(
    ("experiment", "given", "expected"),
    [
        (
            "{max_steps: 900, batch_size: 3}",
            {"max_steps": "10"},
            {"max_steps": 10, "batch_size": 3},
        ),
        ("{recipe_of: unet, budget: 2}", {"max_steps": "10"}, {"max_steps": 10, "budget": 2}),
        ("{recipe_of: unet, max_steps: 900}", {"max_steps": "10"}, {"max_steps": 10}),
        (
            "optimizer: {learning_rate: 0.5, weight_decay: 0.25}",
            {"optimizer": {"learning_rate": "0.125"}},
            {"optimizer.learning_rate": 0.125, "optimizer.weight_decay": 0.25},
        ),
        (
            "network: {name: segresnet, channels: 16}",
            {"network": {"name": "dynunet"}},
            {"network.name": "dynunet"},
        ),
        (
            "network: {name: strided_unet}",
            {"network": {"name": "strided_unet", "num_res_units": "3"}},
            {"network.name": "strided_unet", "network.num_res_units": 3},
        ),
        (
            "losses: {dice: 1, focal: 1}",
            {"losses": {"dice": "2"}},
            {"losses.dice.weight": 2, "losses.focal.weight": None},
        ),
        (
            "{max_steps: 900, sweep: {batch_size: [3]}}",
            {"max_steps": "10"},
            {"max_steps": 10, "batch_size": 3},
        ),
    ],
)
def test_the_command_line_wins_over_an_experiments_file(
    experiment, given, expected, tmp_path, monkeypatch
):
    study = study_of_file(experiment, {"train_model": given}, tmp_path, monkeypatch)
    ball, mine = study.experiments()
    values = flatten(mine.settings.to_dict())
    assert {key: values.get(key) for key in expected} == expected
    assert not set(expected) & set(mine.settings.auto)
    assert ball.settings.method == "ball"
    assert not command_line_warnings(study, {"train_model": given})
    repeated = Study.from_config(study.shareable_config()).experiment(mine.name)
    values = flatten(repeated.settings.to_dict())
    assert {key: values.get(key) for key in expected} == expected, "the report's config.yaml"


@pytest.mark.parametrize(("command_line", "seeds"), [({}, (1, 2)), ({"seeds": ["5"]}, (5,))])
def test_only_the_command_line_replaces_an_experiments_seeds(
    command_line, seeds, tmp_path, monkeypatch
):
    study = study_of_file("seeds: [1, 2]", command_line, tmp_path, monkeypatch)
    assert study.config.seeds_of("mine") == seeds


@pytest.mark.parametrize(
    ("experiment", "given", "values"),
    [
        ("sweep: {max_steps: [10, 30]}", {"max_steps": "10"}, ["to 10,", "keeps 30"]),
        ("sweep: {network.name: [segresnet]}", {"network": {"name": "dynunet"}}, ["segresnet"]),
        ("max_steps: 30", {"budget": "6"}, ["budget to 6", "at 30"]),
        ("network: {name: segresnet}", {"network": {"has_coarse_head": "true"}}, ["no such"]),
    ],
)
def test_a_value_without_effect_is_named(experiment, given, values, tmp_path, monkeypatch):
    study = study_of_file(experiment, {"train_model": given}, tmp_path, monkeypatch)
    (warning,) = command_line_warnings(study, {"train_model": given})
    assert all(value in warning for value in values)


def test_a_filter_of_nodules_does_not_pass_silently_for_a_folder(folder):
    (warning,) = command_line_warnings(load(data=folder), {"select_nodules": {"num_patients": 3}})
    assert "select_nodules" in warning


@pytest.mark.slow
def test_snakemake_and_quorum_follow_the_same_rules(project, folder):
    change(project / "config/config.yaml", {"experiments": ["mine"]})
    (project / "config/experiments/mine.yaml").write_text("seeds: [1, 2]\nsweep: {max_steps: [20]}")
    flags = ["-n", "--config", "train_model={max_steps: 10}", "seeds=[7]"]
    for result in (snakemake(project, *flags), quorum(project, "train", *flags)):
        assert "mine~max_steps=20/fold0_seed7" in result.stdout
        assert "fold0_seed1" not in result.stdout
        assert result.stdout.count("to 10, but the experiment mine~max_steps=20 keeps 20") == 1
    other = snakemake(project, "-n", "--configfile", "config/studies/lidc.yaml")
    assert not any("mine" in job for job in planned_jobs(other))
    forced = quorum(project, "train", "-n", "--configfile", "config/config.yaml", "--data", folder)
    assert forced.returncode
    assert "without naming config/config.yaml" in forced.stdout
