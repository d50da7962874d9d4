"""Plugins: networks, tasks, losses and data sets, one file each, found by its name.

To add one, add a file. Its KEYS list its configuration keys with their defaults; they are read
without importing the file, which can take seconds.
"""

import ast
import contextlib
import functools
import importlib
from dataclasses import dataclass
from pathlib import Path

from quorum.core.schema import check_name

LIBRARY = Path(__file__).resolve().parents[1]
parse = functools.cache(ast.parse)


@dataclass(frozen=True)
class Plugs:
    """All plugins of one kind."""

    noun: str  # word for one of them; a plugin that is a folder contains a file of this name
    room: str  # their folder in the library
    key: str  # the configuration key that selects one, for example `network.name`
    aliases: tuple = ()  # other valid names, which all stand for the file `alias_file`
    alias_file: str = ""

    def files(self) -> dict:
        """Return the file of each plugin, by name."""
        folder = LIBRARY / self.room
        files = {path.stem: path for path in folder.glob("*.py") if path.stem != "__init__"}
        files |= {path.parent.name: path for path in folder.glob(f"*/{self.noun}.py")}
        return dict(sorted(files.items()))

    def file(self, name: str) -> Path:
        """Return a plugin's file, or raise an InputError that suggests the closest name."""
        files = self.files() | dict.fromkeys(self.aliases, LIBRARY / self.room / self.alias_file)
        fix = f"correct {self.key}, or add a file to scripts/quorum/{self.room}"
        check_name(name, files, self.noun, fix)
        return files[name]

    def module_name(self, name: str) -> str:
        """Return the dotted name of a plugin's module."""
        inner = self.file(name).relative_to(LIBRARY).with_suffix("")
        return ".".join(["quorum", *inner.parts])

    def load(self, name: str):
        """Return a plugin's module."""
        return importlib.import_module(self.module_name(name))

    def constants(self, name: str) -> dict:
        """Return the constants of a plugin's file, without importing it; its functions are None."""
        found = {}
        for node in parse(self.file(name).read_text(encoding="utf-8")).body:
            if isinstance(node, ast.FunctionDef):
                found[node.name] = None
            elif isinstance(node, ast.Assign):
                with contextlib.suppress(ValueError):  # computed
                    found[ast.unparse(node.targets[0])] = ast.literal_eval(node.value)
        return found

    def keys(self, name: str, constant="KEYS") -> dict:
        """Return a plugin's own keys with their defaults, or another of its dicts."""
        return self.constants(name).get(constant, {})

    def complete(self, block: dict, common=("name",)) -> dict:
        """Return a plugin's block with defaults; `common` keys are valid for all of its kind."""
        name = block[self.key.rpartition(".")[2]]
        keys = self.keys(name)
        fix = f"correct its spelling, or remove it from the {self.noun} {name}"
        for key in block:
            check_name(key, sorted([*common, *keys]), "key", fix)
        return {**keys, **block}


NETWORKS = Plugs("network", "networks", "network.name")
# Where the series of LIDC-IDRI's nodules come from.
NODULES = ("phantom", "local", "idc", "tcia")
DATA_SETS = Plugs("data set", "datasets", "source.kind", NODULES, "lidc/nodules.py")
TASKS = Plugs("task", "tasks", "task.name")
LOSSES = Plugs("loss", "tasks/segmentation/losses", "train_model.losses")


def loaded_by_name(settings: dict) -> tuple:
    """Return the modules loaded by name for a plan's settings, without an import statement."""
    names = ((NETWORKS, settings["network"]["name"]), (TASKS, settings["task"]["name"]))
    names += tuple((LOSSES, name) for name in settings["losses"])
    return tuple(kind.module_name(name) for kind, name in names)
