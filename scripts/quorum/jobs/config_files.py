"""Read a study's configuration and its analysis plan, before they are validated."""

from pathlib import Path

import yaml

from quorum.core.errors import InputError, reading
from quorum.core.paths import find_config_file
from quorum.core.yaml_files import Block, load_yaml
from quorum.images.settings import MIN_LESION_MM, MinLesionSize

ANALYSIS_PLAN = "config/analysis_plan.yaml"


def read_config_file(path: Path) -> Block:
    """Return the content of a configuration file, not yet validated.

    Raises:
        InputError: If it is missing, or isn't a mapping in YAML.
    """
    errors = (OSError, TypeError, ValueError, yaml.YAMLError)
    remedy = (
        "correct it"
        if path.exists()
        else "check the file's path, or choose a ready-made config with --study"
    )
    with reading(
        f"the configuration {path}",
        "a YAML file of settings, with lines such as `key: value`",
        remedy,
        errors,
    ):
        return dict(load_yaml(path) or {})


def start_from_setting(content: Block, setting: str) -> str | None:
    """Return a setting in `train_model.start_from` of a configuration that isn't validated yet."""
    value: object = content
    for key in ("train_model", "start_from", setting):
        value = value.get(key) if isinstance(value, dict) else None
    return None if value in (None, "null") else str(value)


def planned_min_lesion() -> MinLesionSize:
    """Return the analysis plan's size below which a component is no lesion."""
    # `AnalysisPlan` imports more than the Snakefile may. The steps validate the rest of the file.
    path = find_config_file(ANALYSIS_PLAN)
    plan = read_config_file(path)
    expected = (
        "a number for `min_lesion_mm`, the diameter in mm below which a component isn't counted "
        "as a lesion, which can't be negative"
    )
    with reading(
        path, expected, "write a line such as `min_lesion_mm: 2` into that file", InputError
    ):
        return MinLesionSize(diameter_mm=plan.get("min_lesion_mm", MIN_LESION_MM))
