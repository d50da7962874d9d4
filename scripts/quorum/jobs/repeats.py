"""What a run keeps although its code has changed, because repeating it would download scans."""

import json
from pathlib import Path

from quorum.core import advice
from quorum.core.code_digest import code_digest
from quorum.core.extensions import find_script
from quorum.jobs.study import Study

_MAX_NAMED = 8


def folders_kept_after_edits(study: Study) -> list[Path]:
    """Return the folders of the rules that would download scans again if an edit repeated them."""
    rules = ["download_images"]
    if study.config.source.is_streamed:
        rules += ["check_images", "make_samples"]
    return [study.config.results / rule for rule in rules]


def outdated_shard_warnings(study: Study) -> list[str]:
    """Return a warning that names the shards from older code, if their images are deleted."""
    source = study.config.source
    results = study.config.results
    if not source.is_streamed:
        return []
    plugins_by_rule = {"check_images": [], "make_samples": [type(source).__module__]}
    for rule, plugins in plugins_by_rule.items():
        if shards := _outdated_shards(results, rule, plugins):
            return _warnings(rule, shards, results)
    return []


def _outdated_shards(results: Path, rule: str, plugins: list[str]) -> set[str]:
    current = code_digest(find_script(rule), *plugins)
    return {
        path.name.partition(".")[0]
        for path in results.glob(f"{rule}/*.csv-metadata.json")
        if json.loads(path.read_bytes())["made_by"]["code_digest"] != current
    }


def _warnings(rule: str, shards: set[str], results: Path) -> list[str]:
    names = ", ".join(sorted(shards)[:_MAX_NAMED])
    if len(shards) > _MAX_NAMED:
        names += f" and {len(shards) - _MAX_NAMED} more shards"
    return [
        f"warning: the code of {rule} has changed since it made {names} in {results}. These are "
        "batches of preprocessed images (shards), and remaking them would download their scans "
        "again, so they are kept. To remake them, repeat the command that made them with: "
        f"{advice.flags(f'--forcerun {rule}')}"
    ]
