"""The generated reference is current and complete, and the JSON Schema agrees with the settings."""

import functools
import re

import pytest
from jsonschema import Draft202012Validator
from workflow_copy import ROOT
from write_reference import GENERATED_FILES, config_schema, settings_page

from quorum.config.experiment import ExperimentFile, experiment_paths
from quorum.config.network import NETWORKS, NetworkConfig
from quorum.config.planned import AUTO_KEYS
from quorum.config.sweeps import nest_dotted_keys
from quorum.core.yaml_files import load_yaml
from quorum.jobs.call import study_paths


@functools.cache
def schema():
    return config_schema()


def schema_errors(config) -> list[str]:
    return [error.message for error in Draft202012Validator(schema()).iter_errors(config)]


def all_settings():
    """Yield the class, key and schema of every setting, including those of the plugins."""
    for owner, definition in {"StudyConfig": schema(), **schema()["$defs"]}.items():
        for key, setting in definition.get("properties", {}).items():
            is_block = "$ref" in setting
            if not is_block:
                yield owner, key, setting


@pytest.mark.parametrize("path", GENERATED_FILES)
def test_a_generated_file_is_current(path):
    is_current = (ROOT / path).read_text(encoding="utf-8") == GENERATED_FILES[path]()
    assert is_current, "run `make docs`"


def test_every_setting_says_what_it_means():
    # A task's name is declared again only for its default.
    unexplained = [
        f"{owner}.{key}"
        for owner, key, setting in all_settings()
        if key != "name" and not setting.get("description")
    ]
    assert unexplained == []


def test_the_page_has_every_setting():
    page = settings_page()
    for owner, key, _ in all_settings():
        assert re.search(rf"^\| `(\w+\.)?{key}` \|", page, re.M), f"{owner}.{key}"


def test_each_network_lists_its_settings_or_links_to_the_one_that_explains_them():
    networks = settings_page().partition("\n## Networks\n")[2].partition("\n## ")[0]
    sections = dict(re.findall(r"### `name: (\w+)`\n(.*?)(?=\n### |\Z)", networks, re.S))
    for name, network in NETWORKS.all().items():
        explained = set(re.findall(r"^\| `(\w+)", sections[name], re.M))
        for other, listed in re.findall(r"As in \S+#name-(\w+)\): (.*?\))\.", sections[name]):
            for key in re.findall(r"`([\w.]+)` \(", listed):
                assert f"| `{key}` |" in sections[other]
                explained.add(key)
        assert set(network.model_fields) - set(NetworkConfig.model_fields) <= explained, name


def test_the_schema_accepts_every_study_and_experiment():
    Draft202012Validator.check_schema(schema())
    for path in [*study_paths().values(), ROOT / "config/folder.yaml"]:
        assert schema_errors(load_yaml(path)) == [], path
    for name in experiment_paths():
        assert schema_errors({"train_model": ExperimentFile.find(name).changes}) == [], name


@pytest.mark.parametrize("key", AUTO_KEYS)
def test_the_schema_allows_auto_where_the_settings_do(key):
    # strided_unet has no setting `grid`.
    network = "lenet" if key == "network.grid" else "strided_unet"
    block = (
        {key: "auto"}
        if key == "network"
        else nest_dotted_keys({"network.name": network, key: "auto"})
    )
    assert schema_errors({"train_model": block}) == []


@pytest.mark.parametrize(
    "config",
    [
        {"experimants": []},
        {"split_patients": {"test_fraction": 1.5}},
        {"train_model": {"optimizer": {"learning_rte": 0.1}}},
        {"train_model": {"accumulate_batches": "auto"}},
        {"train_model": {"network": {"name": "strided_unet", "chanels": [4, 8]}}},
        {"train_model": {"task": {"name": "rating", "min_readers": 0}}},
        {"source": {"kind": "phantom", "num_scans": 3}},
    ],
)
def test_the_schema_refuses_a_wrong_setting(config):
    assert schema_errors(config)


def test_the_schema_accepts_a_plugin_that_it_doesnt_know():
    assert schema_errors({"train_model": {"network": {"name": "mine", "width": 3}}}) == []
