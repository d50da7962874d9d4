"""The commands and objects that extensions offer, so that the package imports none by name.

An extension lists them in its file `entry_points.toml`:

    [commands.count]        # `quorum count`, with the fields of `quorum.cli.Subcommand`
    summary = "count the boxes in a folder"
    function = "quorum_my_topic.counting:count"

    [objects]               # what the package asks for, such as `quorum.read_scan`
    read_scan = "quorum_my_topic.reading:read_scan"
"""

import pkgutil
import tomllib
from typing import Any, Literal

from quorum.core.errors import InputError, reading
from quorum.core.extensions import find_extensions

ENTRY_POINTS_FILE = "entry_points.toml"


def entry_points(group: Literal["commands", "objects"]) -> dict[str, Any]:
    """Return the entries of all extensions by name, and make their packages importable.

    A user's extension replaces a bundled one's entry of the same name.

    Raises:
        InputError: If a file isn't valid TOML.
    """
    entries: dict[str, Any] = {}
    for extension in find_extensions():
        path = extension.folder / ENTRY_POINTS_FILE
        if path.is_file():
            extension.make_importable()
            with reading(path, "a TOML file in UTF-8", "correct that file in an editor"):
                entries |= tomllib.loads(path.read_text(encoding="utf-8")).get(group, {})
    return entries


def load_object(name: str) -> Any:
    """Import and return the object that an extension offers under this name.

    Raises:
        InputError: If none does.
    """
    objects = entry_points("objects")
    if name not in objects:
        raise InputError(
            f"this needs {name}, which no extension provides",
            "all the extensions that come with Quorum, such as the CT reader",
            "restore the folder workflow/extensions, or install Quorum again",
        )
    return pkgutil.resolve_name(objects[name])
