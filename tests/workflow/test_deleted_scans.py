"""A study of an earlier release, whose scans are deleted, goes on without a download.

If this fails, users would download up to hundreds of GB again.

study_of_3_1.tar.gz has `results` and `.snakemake` as release 3.1.0 left them, with
`substitute_steps`, after `snakemake` with the flags `LIDC`.
"""

import json
from pathlib import Path

import pyarrow.parquet
import pytest
from substitute_steps import rules_run, substitute_steps
from workflow_copy import ROOT, call, failed_logs, snakemake

from quorum.config.samples import ShardsConfig
from quorum.core.yaml_files import load_yaml
from quorum.data.samples.listing import read_listing, write_listing
from quorum.data.samples.sample import ListedSample
from scripts.filter.plan_shards import plan_shards

RECORDED = load_yaml(Path(__file__).with_name("recorded_params.yaml"))
LIDC = ["samples", "--cores", "1", "--configfile", "config/studies/lidc.yaml"]
LIDC += ["--config", "plan_shards={num_shards: 1}"]
# Loads the rules of each study, and writes the params that Snakemake compares with its records.
SNAKEFILE = """
import inspect, json
from quorum.jobs.call import SnakemakeCall

def describe(rule):
    params = []
    for param in rule.params:
        if not callable(param):
            params.append(repr(param))
        elif list(inspect.signature(param).parameters) == ["wildcards"]:
            params.append(repr(param(None)))
    return sorted(params)

described = {}
for study, rule_names in config["rules"].items():
    call = SnakemakeCall.build([], study=study)
    prefix = f"{study}_"

    module:
        name: prefix
        snakefile: config["module"]
        config: call.load_study().as_module_config()

    use rule * from prefix as prefix*

    for name in rule_names:
        described.setdefault(study, {})[name] = describe(workflow.get_rule(prefix + name))
Path("described.json").write_text(json.dumps(described))
"""


def describe_rules(project: Path, rules_by_study: dict[str, list[str]], folder: Path) -> dict:
    """Return the tracked params of some of a project's rules."""
    config = {"rules": rules_by_study, "module": str(project / "Snakefile")}
    (folder / "Snakefile").write_text(SNAKEFILE)
    (folder / "config.json").write_text(json.dumps(config))
    flags = ["--list-rules", "--configfile", "config.json"]
    result = snakemake(folder, *flags, PYTHONPATH=str(project / "scripts"))
    assert result.returncode == 0, result.stdout
    return json.loads((folder / "described.json").read_text())


@pytest.mark.slow
def test_a_study_of_3_1_goes_on_even_if_commands_and_inputs_change(project):
    substitute_steps(project)
    assert not call(project, "tar", "xzf", Path(__file__).with_name("study_of_3_1.tar.gz")).stdout
    for name in ("download.smk", "samples.smk"):
        path = project / "workflow/rules" / name
        rules = path.read_text().replace(" {params.files}", " --edited {params.files}")
        listed = "DATA.wait_for_shard_lists,"
        path.write_text(rules.replace(listed, f"{listed} ancient('Snakefile'),"))

    def run(*settings):
        result = snakemake(project, *LIDC, *settings)
        assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
        return set(rules_run(project))

    repeated = run()
    assert "build_consensus" in repeated
    assert repeated.isdisjoint({"download_images", "check_images", "make_samples"})
    assert {"download_images", "make_samples"} <= run("make_samples={spacing_mm: [2, 2, 2]}")


@pytest.mark.slow
def test_the_bundled_studies_have_the_settings_that_were_recorded_with_their_samples(tmp_path):
    rules_by_study = {study: list(rules) for study, rules in RECORDED.items()}
    assert describe_rules(ROOT, rules_by_study, tmp_path) == RECORDED


def test_a_shards_list_keeps_its_bytes_unless_its_samples_change(tmp_path):
    shard = tmp_path / "shard00.parquet"

    def plan(*samples):
        write_listing(samples, tmp_path / "all.parquet")
        outputs = {"out_shards": [shard], "out_summary": tmp_path / "shards.csv"}
        plan_shards(samples=tmp_path / "all.parquet", config=ShardsConfig(num_shards=1), **outputs)

    plan(ListedSample("a", "P1"))
    # As another version of the library would write it.
    table = pyarrow.parquet.read_table(shard)
    pyarrow.parquet.write_table(table, shard, compression="gzip")
    before = shard.read_bytes()
    plan(ListedSample("a", "P1"))
    assert shard.read_bytes() == before
    plan(ListedSample("a", "P1", series_uids=("1.2",)))
    assert read_listing(shard)[0].series_uids == ("1.2",)
