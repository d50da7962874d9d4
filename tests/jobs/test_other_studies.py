"""Needed studies and those of papers: what runs first, where their images come from."""

from pathlib import Path

import pytest

from quorum.jobs import launch
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.hooks import finish_run
from quorum.jobs.launch import run_workflow

MIRROR = "https://mirror.example"


@pytest.fixture(autouse=True)
def empty_working_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def call_of(*settings: str, study: str | None = None) -> SnakemakeCall:
    return SnakemakeCall.build(["--config", *settings] if settings else [], study=study)


def sources_of(*settings: str, study: str | None = None) -> dict:
    """Return the source of each other study, by the name of its results folder."""
    studies = call_of(*settings, study=study).load_study().other_studies()
    return {needed.config.results.name: needed.config.source for needed in studies}


def needed_calls(*flags: str, study: str) -> dict[str, SnakemakeCall]:
    call = SnakemakeCall.build(flags, study=study)
    return {
        needed.config.results.name: first for needed, first in call.needed_calls(call.load_study())
    }


def test_needed_studies_run_in_order_and_only_as_far_as_they_are_needed():
    assert list(needed_calls(study="pretrained")) == ["pretrained_detector", "pretrained_lungs"]
    assert not needed_calls("samples", study="pretrained")
    # It takes a split and a model of `pretrained`, for which no detector is needed.
    (call,) = needed_calls(study="from_pretrained").values()
    assert [Path(word).name for word in call.flags[:2]] == ["splits.csv", "model.pt"]
    (call,) = needed_calls("samples", study="from_pretrained").values()
    assert "model.pt" not in " ".join(call.flags)


def test_a_needed_study_gets_the_flags_for_the_machine_and_the_mirror_but_no_others():
    flags = ["-k", "all", "--cores", "all", "-R", "train_model", "--resources", "a=1", "b=2"]
    flags += ["--config", "seeds=[7]", f"source={{endpoint: '{MIRROR}'}}"]
    (call,) = needed_calls(*flags, study="from_pretrained").values()
    assert call.flags[2:9] == ("-k", "--cores", "all", "--resources", "a=1", "b=2", "--configfile")
    config = call.load_study().config
    assert (config.results.name, config.seeds) == ("pretrained", (0,))
    assert config.source.endpoint == MIRROR


def test_a_mirror_serves_needed_studies_and_those_of_papers():
    source = f"source={{endpoint: '{MIRROR}', index: other.parquet}}"
    sources = sources_of(source, "papers=[recipe2021]", study="pretrained_lungs")
    assert list(sources) == ["pretrained_detector", "recipe2021"]
    assert {(source.endpoint, source.index) for source in sources.values()} == {
        (MIRROR, "other.parquet")
    }


@pytest.mark.parametrize("kind", ["tcia", "medmnist"])
def test_another_kind_of_server_is_not_taken_for_a_mirror_of_the_bucket(kind):
    sources = sources_of(f"source={{kind: {kind}, endpoint: '{MIRROR}'}}", "papers=[recipe2021]")
    assert sources["recipe2021"].endpoint is None


def test_a_copy_of_lidc_idri_serves_a_needed_study_on_its_nodules(tmp_path):
    Path("other.yaml").write_text("pathvars: {results: other}\nsource: {kind: idc}\n")
    source = f"source={{kind: idc, root: {tmp_path}, volumes: v.csv}}"
    needed = sources_of(source, "needs={idc: other.yaml}")["other"]
    assert (needed.root, needed.volumes) == (str(tmp_path), "v.csv")


def test_a_mirror_of_the_cubes_serves_only_a_needed_study_on_cubes():
    sources = sources_of(f"source={{endpoint: '{MIRROR}'}}", study="from_pretrained")
    assert (sources["pretrained"].endpoint, sources["pretrained_lungs"].endpoint) == (MIRROR, None)


def test_a_copy_of_the_cubes_serves_a_needed_study_on_cubes(tmp_path):
    sources = sources_of(f"source={{root: {tmp_path}}}", study="from_pretrained")
    assert sources["pretrained"].root == str(tmp_path)
    # The whole lungs are of six collections.
    assert sources["pretrained_lungs"].series_rule == "download_images"


def test_a_needed_study_keeps_its_own_copy(tmp_path):
    Path("own").mkdir()
    Path("other.yaml").write_text("pathvars: {results: other}\nsource: {kind: idc, root: own}\n")
    sources = sources_of(f"source={{kind: idc, root: {tmp_path}}}", "needs={idc: other.yaml}")
    assert sources["other"].root == "own"


def test_the_last_lines_say_what_other_studies_left_out(monkeypatch, capsys):
    """They do so with `quorum train`, which hides Snakemake's output, and with Snakemake alone."""
    for study in ("pretrained_lungs", "recipe2021"):
        tables = Path("results/studies", study, "check_samples")
        tables.mkdir(parents=True)
        (tables / "samples.csv").write_text("sample_id\na\nb\n")
        (tables / "dropped.csv").write_text("sample_id\nc\n")
    call = call_of("papers=all", study="from_pretrained")
    monkeypatch.setattr(launch, "_run_snakemake", lambda call, results, warnings: 0)

    assert run_workflow(call, wait_s=0) == 0
    printed = capsys.readouterr().out
    assert "the paper luna16 is skipped: LUNA16 isn't in data/luna16" in printed
    assert "results/studies/pretrained_lungs: 2 of 3 cases used; 1 excluded" in printed
    assert "results/studies/recipe2021: 2 of 3 cases used; 1 excluded" in printed
    assert finish_run(call.load_study()) == printed.splitlines()[2:]  # after the studies' names


def test_a_further_config_adds_to_the_first():
    first = ["--config", "seeds=[7]", "train_model={budget: 1, batch_size: 5}", "-n"]
    call = SnakemakeCall.build([*first, "-C", "train_model={budget: 6}"])
    config = call.load_study().config
    assert (config.seeds, config.train_model.batch_size, config.train_model.budget) == ((7,), 5, 6)
    assert call.is_dry_run
