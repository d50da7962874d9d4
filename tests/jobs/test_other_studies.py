"""Studies that use others' results, and the studies of papers."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from quorum.core import advice
from quorum.jobs import launch
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.hooks import finish_run
from quorum.jobs.inputs.paths import existing_files
from quorum.jobs.launch import run_workflow

MIRROR = "https://mirror.example"


@pytest.fixture(autouse=True)
def empty_working_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def call_of(*settings: str, study: str | None = None) -> SnakemakeCall:
    return SnakemakeCall.build(["--config", *settings] if settings else [], study=study)


def sources_of(*settings: str, study: str | None = None) -> dict:
    """Return the source of each paper's study, by the name of its results folder."""
    studies = call_of(*settings, study=study).load_study().paper_studies.ready.values()
    return {study.config.results.name: study.config.source for study in studies}


@pytest.mark.parametrize(
    ("started_by", "command"),
    [
        ("quorum", "quorum train --study pretrained_detector && quorum train --study pretrained`"),
        ("snakemake", r"snakemake --cores all --configfile \S*reader/config/studies/pretrained_de"),
    ],
)
def test_missing_results_name_the_studies_to_run_first(started_by, command, monkeypatch):
    monkeypatch.setenv(advice.STARTED_BY, started_by)
    monkeypatch.delenv(advice.DEPLOYED_BY, raising=False)
    Path("results/studies/lidc/a").mkdir(parents=True)
    files = ["lidc/a", "pretrained_detector/a", "pretrained_detector/b", "pretrained/a"]
    with pytest.raises(SystemExit, match=f"first run `{command}"):
        existing_files(f"results/studies/{file}" for file in files)


def test_a_missing_file_of_no_bundled_study_names_no_command():
    with pytest.raises(SystemExit, match="correct that path"):
        existing_files(["results/studies/my_folder/model.pt"])


def test_the_pretrained_models_are_the_final_ones_of_the_earlier_studies():
    detector, lungs, last = (
        call_of(study=name).load_study()
        for name in ("pretrained_detector", "pretrained_lungs", "pretrained")
    )
    assert lungs.config.extensions["export_pretrained"] == {
        "earlier_models": detector.final_models()
    }
    assert last.config.extensions["export_pretrained"] == {
        "earlier_models": detector.final_models() + lungs.final_models()
    }


def test_a_mirror_serves_the_studies_of_papers():
    source = f"source={{endpoint: '{MIRROR}', index: other.parquet}}"
    papers = sources_of(source, "papers=[recipe2021]", study="pretrained_lungs")["recipe2021"]
    assert (papers.endpoint, papers.index) == (MIRROR, "other.parquet")


@pytest.mark.parametrize("kind", ["tcia", "medmnist"])
def test_another_kind_of_server_is_not_taken_for_a_mirror_of_the_bucket(kind):
    sources = sources_of(f"source={{kind: {kind}, endpoint: '{MIRROR}'}}", "papers=[recipe2021]")
    assert sources["recipe2021"].endpoint is None


def test_the_last_lines_say_what_other_studies_left_out(monkeypatch, capsys):
    """They do so with `quorum train`, which hides Snakemake's output, and with Snakemake alone."""
    tables = Path("results/studies/recipe2021/check_samples")
    tables.mkdir(parents=True)
    (tables / "samples.csv").write_text("sample_id\na\nb\n")
    (tables / "dropped.csv").write_text("sample_id\nc\n")
    call = call_of("papers=all", study="nodules")
    monkeypatch.setattr(launch, "_run_snakemake", lambda call, results, warnings: 0)

    assert run_workflow(call, wait_s=0) == 0
    printed = capsys.readouterr().out
    assert "the paper luna16 is skipped: LUNA16 isn't in data/luna16" in printed
    assert "results/studies/recipe2021: 2 of 3 cases used; 1 excluded" in printed
    assert finish_run(Mock(), call.load_study()) == printed.splitlines()


def test_a_further_config_adds_to_the_first():
    first = ["--config", "seeds=[7]", "train_model={budget: 1, batch_size: 5}", "-n"]
    call = SnakemakeCall.build([*first, "-C", "train_model={budget: 6}"])
    config = call.load_study().config
    assert (config.seeds, config.train_model.batch_size, config.train_model.budget) == ((7,), 5, 6)
    assert call.is_dry_run
