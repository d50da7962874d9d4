"""The one way in: from whatever a user gives to a stated data set."""

from pathlib import Path
from typing import NamedTuple, Protocol

from quorum.cases.data_set import StatedDataSet
from quorum.cases.given_archives import refuse_archive
from quorum.cases.given_tables import is_table
from quorum.cases.settings import FolderSettings, read_settings
from quorum.core.protected_inputs import protect


class Given(NamedTuple):
    """What a user gives.

    Attributes:
        location: A folder or an image's file. For a table, it is the folder that holds it.
        root: That folder, or the one that holds the file.
        settings: Its quorum.yaml, with what overrides that.
        threads: Number of cases to read at a time.
        table: The table that was given, if any. The setting `files` then names it.
    """

    location: Path
    root: Path
    settings: FolderSettings
    threads: int
    table: Path | None = None


class Purpose(Protocol):
    """What a command needs of a user's files. Each module of `purposes` has one."""

    def state(self, given: Given) -> StatedDataSet:
        """Decide all that the files leave open for this purpose, or ask."""


def state(
    location: Path, purpose: Purpose, settings: FolderSettings | None = None, threads: int = 2
) -> StatedDataSet:
    """Return what a user's files mean. Whoever gets the result has nothing left to guess.

    Args:
        location: A folder, an image's file, or a table. Pass an archive through `unpacked`.
        purpose: What the files are for.
        settings: What overrides the files, and the quorum.yaml in their folder.
        threads: Number of cases to read at a time.

    Raises:
        InputError: If the files leave something open. The message has the lines that settle it.
    """
    given = receive(location, settings, threads)
    data_set = purpose.state(given)
    # Links and tables may lead to files anywhere.
    protect(given.root / name for case in data_set.all_cases for name in case.all_files())
    return data_set


def receive(location: Path, settings: FolderSettings | None = None, threads: int = 2) -> Given:
    """Do only the first half of `state`, which reads no file but the quorum.yaml."""
    refuse_archive(location)
    root = location.parent if location.is_file() else location
    settings = read_settings(root, settings)
    if is_table(location):
        return Given(root, root, settings.replace(files=location.name), threads, table=location)
    return Given(location, root, settings, threads)
