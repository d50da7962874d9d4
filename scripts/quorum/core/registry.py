"""Plugins, such as networks, tasks and data sets, looked up by name."""

import importlib
import pkgutil
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from quorum.core.errors import InputError, suggest_name
from quorum.core.extensions import find_extensions
from quorum.core.paths import PACKAGE
from quorum.core.settings import Settings


class UnknownPlugin(InputError):
    """Neither Quorum nor an extension has a plugin of this name."""


@dataclass
class Registry[PluginT]:
    """All plugins of one kind.

    A plugin is a class decorated with `register`. Its name is that of its module or package, which
    is in the folder `subpackage` of `parent` or of an extension. To add a plugin, add a file.

    Looking up a name imports only that module. Every dry run does so, and importing torch takes
    seconds: a plugin imports what is slow inside its methods. Modules whose names start with `_`
    aren't plugins. Those in `quorum.migrations` are found for old models, but never listed.

    Attributes:
        noun: What one plugin is called in messages, such as "network".
        parent: The package of Quorum that has `subpackage`, such as "quorum.learning".
        subpackage: The plugins' package below `parent` or an extension, such as "networks".
    """

    noun: str
    parent: str
    subpackage: str
    _plugins: dict[str, type[PluginT]] = field(default_factory=dict, init=False, repr=False)

    def register[SubclassT: type](self, plugin: SubclassT) -> SubclassT:
        """Register a class under the name of its module. Use it as a decorator."""
        name = plugin.__module__.rpartition(".")[2]
        self._plugins[name] = plugin
        return plugin

    def get(self, name: str) -> type[PluginT]:
        """Return the plugin of this name.

        Raises:
            UnknownPlugin: If there is none. It suggests the closest name.
        """
        if name not in self._plugins:
            module = self.modules().get(name) or self._former_modules().get(name)
            if module is not None:
                importlib.import_module(module)
        if name not in self._plugins:
            raise UnknownPlugin(
                f"the {self.noun} {name!r} is unknown",
                suggest_name(name, list(self.all())),
                f"correct the name; or, to add your own {self.noun}, put its Python file into the "
                f"package {self.subpackage} of an extension, and list the extension's folder in "
                "the environment variable QUORUM_EXTENSIONS",
            )
        return self._plugins[name]

    def has(self, name: str) -> bool:
        """Return whether there is a plugin of this name, without importing it."""
        # Listing the folders takes a millisecond, and some callers ask for every sample.
        return name in self._plugins or name in self.modules()

    def all(self) -> dict[str, type[PluginT]]:
        """Import all plugins, and return them by name in alphabetical order."""
        for module in self.modules().values():
            importlib.import_module(module)
        names = self._plugins.keys() - self._former_modules().keys()
        return {name: self._plugins[name] for name in sorted(names)}

    def modules(self) -> dict[str, str]:
        """Return the dotted name of each module that may hold a plugin, by the plugin's name.

        None is imported.

        Raises:
            InputError: If two packages have a module of the same name.
        """
        packages = {self.parent: Path(PACKAGE.parent, *self.parent.split("."))}
        for extension in find_extensions():
            extension.make_importable()
            packages[extension.package] = extension.package_folder

        modules: dict[str, str] = {}
        for package, package_folder in packages.items():
            folder = Path(package_folder, *self.subpackage.split("."))
            for module in pkgutil.iter_modules([str(folder)]):
                if module.name.startswith("_"):
                    continue
                dotted_name = f"{package}.{self.subpackage}.{module.name}"
                if module.name in modules:
                    raise InputError(
                        f"two plugins (Python files that add a {self.noun} to Quorum) have the "
                        f"same name: both {modules[module.name]} and {dotted_name} exist",
                        f"a different file name for each {self.noun}",
                        "rename the one of the two files that is yours",
                    )
                modules[module.name] = dotted_name
        return modules

    def _former_modules(self) -> dict[str, str]:
        folder = Path(PACKAGE, "migrations", *self.subpackage.split("."))
        return {
            module.name: f"quorum.migrations.{self.subpackage}.{module.name}"
            for module in pkgutil.iter_modules([str(folder)])
        }


@dataclass
class ConfigRegistry[ConfigT: Settings](Registry[ConfigT]):
    """Plugins that are `Settings`: a block of YAML selects one and sets its fields.

    Attributes:
        key: The key of the block that names the plugin.
    """

    key: str = "name"

    def parse(self, block: object) -> ConfigT:
        """Return the plugin that a block such as `{name: strided_unet, dropout: 0.1}` describes.

        Raises:
            InputError: If the name or a setting is wrong.
        """
        # A block that has been parsed already is returned as it is.
        for plugin in self._plugins.values():
            if isinstance(block, plugin):
                return block
        if not isinstance(block, Mapping) or not isinstance(block.get(self.key), str):
            raise InputError(
                f"the setting for the {self.noun} is {block!r}, which doesn't say in the required "
                f"form which {self.noun} to use",
                f"a YAML mapping with the key {self.key}",
                f"write {{{self.key}: ...}}, with the name of the {self.noun} in place of the dots",
            )
        name = block[self.key]
        return self.get(name).parse(block, origin=f"the {self.noun} {name}")
