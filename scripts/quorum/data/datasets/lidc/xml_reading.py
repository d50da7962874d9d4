"""Read LIDC's XML files into tables, using one file per series.

Session numbers don't identify persons: session 1 in two files may be two different radiologists.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable
from pathlib import Path

import pandas as pd

from quorum.core.errors import InputError
from quorum.core.logs import progress
from quorum.data.datasets.lidc.xml_files import read_members
from quorum.data.datasets.lidc.xml_parser import Message, parse_message
from quorum.data.datasets.lidc.xml_tables import FileDecision, XmlTables, tabulate

# A file whose name contains one of these replaces the others of its series.
# Source: TCIA's LIDC-IDRI page, which says that the resubmitted 161.xml replaces the first.
_CORRECTION_HINTS = ("correct", "resubmi")


def read_xml_tables(path: Path, series: pd.DataFrame, slices: pd.DataFrame) -> XmlTables:
    """Read a zip, tar or folder of LIDC's XML files.

    Args:
        path: The files.
        series: Table `series`. Readings of other series aren't used.
        slices: Table `slices`.

    Raises:
        InputError: If a file is damaged, two contradict each other, or none can be used.
    """
    decisions = _choose_files(read_messages(path), set(series["series_uid"]))
    if not any(decision.is_used for decision in decisions):
        raise InputError(
            f"{path} has no reading (radiologists' annotations) of any of the {len(series)} CT "
            "series of LIDC-IDRI",
            "LIDC-IDRI's original XML annotation files",
            "set read_annotations.xml in your config file to the path of those files, such as "
            "LIDC-XML-only.zip from TCIA",
        )
    return tabulate(decisions, series, slices)


def read_messages(path: Path) -> list[Message]:
    """Parse all XML files of an archive or folder, and return a message for each of its files.

    Files that aren't XML come last, as empty messages with the reason `no_xml`.
    """
    members = read_members(path)
    xml_names = [name for name in members if _is_xml(name)]
    # Popping releases each file's bytes once it is parsed, and leaves the files that aren't XML.
    messages = [parse_message(name, members.pop(name)) for name in progress(xml_names, "XML")]
    return messages + [Message(name, root="", message_uid="", reason="no_xml") for name in members]


def _is_xml(name: str) -> bool:
    is_macos_resource_fork = name.rpartition("/")[2].startswith("._")
    return name.lower().endswith(".xml") and not is_macos_resource_fork


def _choose_files(messages: list[Message], series_uids: Collection[str]) -> list[FileDecision]:
    """Decide for each file whether it is used, keeping their order."""
    decisions = []
    by_series = defaultdict(list)
    for message in messages:
        if message.reason:
            decisions.append(FileDecision(message, message.reason))
        elif message.series_uid not in series_uids:
            decisions.append(FileDecision(message, "series_not_listed", message.series_uid))
        else:
            by_series[message.series_uid].append(message)
    for readings in by_series.values():
        decisions += _choose_reading(readings)
    decision_of = {decision.message.name: decision for decision in decisions}
    return [decision_of[message.name] for message in messages]


def _choose_reading(readings: list[Message]) -> Iterable[FileDecision]:
    """Yield a decision for each file about one series: one is used, preferably a correction."""
    corrections = [message for message in readings if _is_correction(message)]
    # The content, not the order in an archive, determines which of identical files is used.
    used = min(corrections or readings, key=lambda message: (message.message_uid, message.name))
    for message in readings:
        if message is used:
            yield FileDecision(message)
        elif message.sessions == used.sessions:
            yield FileDecision(message, "same_as_another_file", used.name)
        elif corrections and not _is_correction(message):
            yield FileDecision(message, "replaced_by_correction", used.name)
        else:
            raise InputError(
                f"LIDC-IDRI's XML files {message.name} and {used.name} contain different readings "
                f"(annotations) of the series {message.series_uid}, and it is unclear which to use",
                "one XML file per series, or a second one whose name marks it as a correction",
                "remove the outdated one of the two from the folder or archive that the setting "
                "read_annotations.xml names",
            )


def _is_correction(message: Message) -> bool:
    return any(hint in message.name.lower() for hint in _CORRECTION_HINTS)
