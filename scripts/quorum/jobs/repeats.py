"""What a run keeps although its code has changed, because repeating it would download scans."""

import json
from pathlib import Path

from quorum.core import advice
from quorum.core.code_digest import code_digest
from quorum.jobs.params import step_module
from quorum.jobs.study import Study


def outdated_sample_lines(study: Study, folder: Path) -> list[str]:
    """Return a warning if samples from older code are kept, because their images are deleted.

    `folder` is the run's working directory.
    """
    source = study.config.source
    results = folder / study.config.results
    if study.config.list_scans.is_public and not source.keep_dicom:
        return _outdated_reading_lines(results)
    if not source.is_streamed:
        return []
    plugins_by_rule = {"check_images": [], "make_samples": [type(source).__module__]}
    for rule, plugins in plugins_by_rule.items():
        current = code_digest(step_module(rule), *plugins)
        paths = results.glob(f"{rule}/*.csv-metadata.json")
        made_by = [json.loads(path.read_bytes())["made_by"] for path in paths]
        if any(provenance.get("code_digest", current) != current for provenance in made_by):
            return [_kept_samples_warning(rule, results)]
    return []


def _outdated_reading_lines(results: Path) -> list[str]:
    current = code_digest(step_module("read_scans"))
    for shard in results.glob("read_scans/[0-9a-f]*"):
        path = shard / "code_digest.txt"
        if not path.is_file() or path.read_text(encoding="utf-8") != current:
            return [_kept_samples_warning("read_scans", results)]
    return []


def _kept_samples_warning(rule: str, results: Path) -> str:
    return (
        f"warning: the code of {rule} has changed since it made the results in {results}. "
        "They are kept, because remaking them would download their images again. "
        f"To remake them, run their study with: {advice.flags(f'--forcerun {rule}')}"
    )
