"""Read LIDC's XML into tables: files, sessions, annotations, outlines, points, unused items.

One file per series is used. Session numbers don't identify persons: session 1 in two files may be
two different radiologists.
"""

from collections import defaultdict

import pandas as pd

from quorum.core.errors import InputError
from quorum.core.logs import progress
from quorum.datasets.lidc.marks import z_by_series
from quorum.datasets.lidc.xml_files import read_members
from quorum.datasets.lidc.xml_parser import parse_message
from quorum.datasets.lidc.xml_tables import tabulate

CORRECTION_WORDS = ("correct", "resubmi")


def read_messages(path) -> tuple[list, list]:
    """Return the messages of all XML files, by name, and the names of all other files."""
    members = read_members(path)
    others = [name for name in members if not is_xml(name)]
    names = [name for name in members if is_xml(name)]
    return [parse_message(name, members.pop(name)) for name in progress(names, "XML")], others


def is_xml(name: str) -> bool:
    """Return whether to read a member; macOS' resource forks only look like XML."""
    return name.lower().endswith(".xml") and not name.rsplit("/", 1)[-1].startswith("._")


def choose_files(messages: list, series_uids: set) -> list:
    """Return one (message, reason, detail) per file; the reason is empty for files in use.

    Source: TCIA's LIDC-IDRI page, which says that the resubmitted 161.xml replaces the first.
    """
    decisions, by_series = [], defaultdict(list)
    for message in messages:
        if message.reason:
            decisions.append((message, message.reason, ""))
        elif message.series_uid not in series_uids:
            decisions.append((message, "series_not_listed", message.series_uid))
        else:
            by_series[message.series_uid].append(message)
    for group in by_series.values():
        corrections = [m for m in group if any(w in m.name.lower() for w in CORRECTION_WORDS)]
        # The content, not the order in an archive, determines which of identical files is used.
        used = min(corrections or group, key=lambda m: (m.message_uid, m.name))
        for message in group:
            reason = why_not(message, used, corrections)
            decisions.append((message, reason, used.name if reason else ""))
    return sorted(decisions, key=lambda decision: decision[0].name)


def why_not(message, used, corrections: list) -> str:
    """Return why a file isn't used, given the one that is used for its series."""
    if message is used:
        return ""
    if message.sessions == used.sessions:
        return "same_as_another_file"
    if corrections and message not in corrections:
        return "replaced_by_correction"
    raise InputError(
        f"{message.name} and {used.name} contain different readings of the series "
        f"{message.series_uid}",
        "one reading per series, or one whose name marks it as a correction",
        "remove the outdated file",
    )


def read_xml(path, series: pd.DataFrame, slices: pd.DataFrame) -> dict:
    """Return the tables of a zip, tar or folder of LIDC's XML files about these series."""
    messages, others = read_messages(path)
    decisions = choose_files(messages, set(series["series_uid"]))
    if all(reason for _, reason, _ in decisions):
        raise InputError(
            f"{path} has no reading of any of the {len(series)} series",
            "LIDC-IDRI's XML files, with a SeriesInstanceUid from series.csv",
            "correct read_annotations.xml",
        )
    patient_of = dict(zip(series["series_uid"], series["patient_id"], strict=True))
    z_of = {uid: z.tolist() for uid, z in z_by_series(slices).items()}
    return tabulate(decisions, others, patient_of, z_of)
