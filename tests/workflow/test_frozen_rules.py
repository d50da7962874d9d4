"""Rules whose rerun would download deleted scans keep the commands, params and files of 3.0.

If this fails, undo the change to the rule or to its settings: with it, users would download up to
hundreds of GB again. Edit frozen_rules.yaml only if a study is meant to get other samples.
"""

import json
from pathlib import Path

import pyarrow.parquet
import pytest
from workflow_copy import ROOT, snakemake

from quorum.config.samples import ShardsConfig
from quorum.core.yaml_files import load_yaml
from quorum.data.samples.listing import read_listing, write_listing
from quorum.data.samples.sample import ListedSample
from scripts.filter.plan_shards import plan_shards

FROZEN = load_yaml(Path(__file__).with_name("frozen_rules.yaml"))
# Loads the rules of each study, and writes what Snakemake would compare with its records.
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
    paths = [path for path in rule.input if not callable(path)]
    inputs = [f"ancient({path})" if path.is_ancient else path for path in paths]
    outputs = " ".join(sorted(Path(path).name for path in rule.output))
    return {"params": sorted(params), "inputs": sorted(inputs), "outputs": outputs}

described = {"commands": {}, "studies": {}}
for study, rule_names in config["rules"].items():
    call = SnakemakeCall.build([], study=study)
    prefix = f"{study}_"

    module:
        name: prefix
        snakefile: config["module"]
        config: call.load_study().as_module_config()

    use rule * from prefix as prefix*

    for name in rule_names:
        frozen_rule = workflow.get_rule(prefix + name)
        described["commands"][name] = frozen_rule.shellcmd
        described["studies"].setdefault(study, {})[name] = describe(frozen_rule)
Path("described.json").write_text(json.dumps(described))
"""


def describe_rules(project: Path, rules_by_study: dict[str, list[str]], folder: Path) -> dict:
    """Return the commands, tracked params and files of some of a project's rules."""
    config = {"rules": rules_by_study, "module": str(project / "Snakefile")}
    (folder / "Snakefile").write_text(SNAKEFILE)
    (folder / "config.json").write_text(json.dumps(config))
    flags = ["--list-rules", "--configfile", "config.json"]
    result = snakemake(folder, *flags, PYTHONPATH=str(project / "scripts"))
    assert result.returncode == 0, result.stdout
    return json.loads((folder / "described.json").read_text())


@pytest.mark.slow
def test_the_rules_of_streamed_studies_are_unchanged(tmp_path):
    rules_by_study = {study: list(rules) for study, rules in FROZEN["studies"].items()}
    described = describe_rules(ROOT, rules_by_study, tmp_path)
    assert described["commands"] == FROZEN["commands"]
    for study, rules in FROZEN["studies"].items():
        assert described["studies"][study] == rules, study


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
