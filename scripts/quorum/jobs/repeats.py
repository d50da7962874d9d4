"""What a run repeats of earlier runs, and what it keeps although the code has changed."""

import json
from collections import Counter, defaultdict
from collections.abc import Sequence
from pathlib import Path

from quorum.core import advice
from quorum.core.code_digest import code_digest
from quorum.jobs.events import JobStarted
from quorum.jobs.params import step_module
from quorum.jobs.snakemake_internals import is_for_new_code, short_reason
from quorum.jobs.study import Study

_NEW_CODE = "will be repeated, because their code has changed"
_FOLLOWING = "may be repeated, because their inputs will be made again"


def repeat_lines(planned: Sequence[JobStarted], folder: Path) -> list[str]:
    """Return a line for each reason why jobs run again that have outputs in `folder` already."""
    rules_by_cause: defaultdict[str, Counter[str]] = defaultdict(Counter)
    planned_outputs = {output for job in planned for output in job.outputs}
    for job in planned:
        if any((folder / output).exists() for output in job.outputs):
            rules_by_cause[_cause_of(job, planned_outputs)][job.rule] += 1
    lines = []
    for cause in sorted(rules_by_cause, key=lambda cause: cause == _FOLLOWING):
        counts = rules_by_cause[cause].items()
        names = [rule if count == 1 else f"{rule} ({count} jobs)" for rule, count in counts]
        lines.append(f"{cause}: {', '.join(names)}")
    return lines


def outdated_sample_lines(study: Study, folder: Path) -> list[str]:
    """Return a warning if samples from older code are kept, because their images are deleted.

    `folder` is the run's working directory.
    """
    source = study.config.source
    if not source.is_streamed:
        return []
    results = folder / study.config.results
    plugins_by_rule = {"check_images": [], "make_samples": [type(source).__module__]}
    for rule, plugins in plugins_by_rule.items():
        current = code_digest(step_module(rule), *plugins)
        paths = results.glob(f"{rule}/*.csv-metadata.json")
        made_by = [json.loads(path.read_bytes())["made_by"] for path in paths]
        if any(each.get("code_digest", current) != current for each in made_by):
            return [kept_samples_warning(rule, results)]
    return []


def kept_samples_warning(rule: str, results: Path) -> str:
    """Return the warning that a rule isn't repeated, although its code or command has changed."""
    return (
        f"warning: the code of {rule} has changed since the samples in {results} were made. "
        "They are kept, because remaking them would download their images again. "
        f"To remake them, run their study with: {advice.flags(f'--forcerun {rule}')}"
    )


def _cause_of(job: JobStarted, planned_outputs: set[str]) -> str:
    if is_for_new_code(job.reason):
        return _NEW_CODE
    if planned_outputs.intersection(job.inputs):
        return _FOLLOWING
    return f"will be repeated ({short_reason(job.reason)})"
