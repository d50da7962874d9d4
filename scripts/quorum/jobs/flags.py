"""Read the configuration from Snakemake's flags, for scripts that pass these flags on."""

import argparse
import json
import os
from functools import reduce

import yaml

from quorum.core.config import FOLDER_DEFAULTS
from quorum.core.yaml_files import load_yaml, merge


def with_data(flags: list, folder: str | None) -> list:
    """Return Snakemake's flags with a folder of images as the source; other flags override it."""
    if not folder:
        return flags
    source = f"source={{kind: folder, root: {json.dumps(os.path.abspath(folder))}}}"
    if "--config" not in flags:
        return [*flags, "--config", source]
    place = flags.index("--config") + 1
    return [*flags[:place], source, *flags[place:]]


def split_flags(flags: list) -> tuple:
    """Return the flags that change the configuration, and all others."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--configfile", "--configfiles", nargs="+", default=[])
    parser.add_argument("--config", "-C", nargs="+", default=[])
    return parser.parse_known_args(flags)


def read_config(flags: list) -> dict:
    """Return config/config.yaml with the changes from `--configfile` and `--config`."""
    args, _ = split_flags(flags)
    changes = [load_yaml(path) or {} for path in args.configfile]
    for pair in args.config:
        key, _, value = pair.partition("=")
        changes.append({key: yaml.safe_load(value)})
    config = reduce(merge, changes, load_yaml("config/config.yaml"))
    if config["source"]["kind"] == "folder":
        # Imported here, because loading the image readers takes seconds.
        from quorum.datasets.folder import default_settings

        defaults = [default_settings(config["source"]), load_yaml(FOLDER_DEFAULTS)]
        config = reduce(merge, [*defaults, *changes], config)
    return config
