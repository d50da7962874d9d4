"""Apply a user's table of decisions to LIDC-IDRI's nodules: leave out a nodule, or a mark."""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence

import numpy as np
import pandas as pd

from quorum.core.errors import InputError, suggest_name
from quorum.data.datasets.lidc.nodule_table import Grouping, describe_nodules
from quorum.data.datasets.lidc.reader_nodules import join_annotations
from quorum.names.spellings import person_key
from quorum.spreadsheets.decisions import LabelDecision


def find_left_out_marks(
    decisions: Sequence[LabelDecision], nodules: pd.DataFrame
) -> dict[str, set[int]]:
    """Return the readers, counted from 0, whose marks are to be left out, by `sample_id`.

    Args:
        decisions: Each names a nodule by its id, and maybe a reader, as `3` or `reader 3`.
        nodules: The table `nodules` with all nodules.

    Raises:
        InputError: If a nodule or a reader is unknown.
    """
    num_marks = dict(zip(nodules["sample_id"], nodules["num_annotations"], strict=True))
    left_out: dict[str, set[int]] = defaultdict(set)
    for decision in decisions:
        if decision.verdict in (None, "right"):
            continue
        sample_id = decision.case.lower()
        if sample_id not in num_marks:
            raise _unknown_error(decision, "nodule", decision.case, list(num_marks))
        names = [f"reader {number}" for number in range(1, num_marks[sample_id] + 1)]
        meant = {
            reader
            for reader, name in enumerate(names)
            if decision.verdict == "leave out case"
            or not decision.reader
            or person_key(decision.reader) in (person_key(name), str(reader + 1))
        }
        if not meant:
            raise _unknown_error(decision, "reader", decision.reader, names)
        left_out[sample_id] |= meant
    return dict(left_out)


def without_marks(
    nodules: pd.DataFrame, left_out: Mapping[str, Collection[int]], annotations: pd.DataFrame
) -> pd.DataFrame:
    """Return the table `nodules` without some marks. Each nodule must have one left.

    A nodule keeps its id. Its centre, size and ratings become those of its other marks.
    """
    rows = nodules.to_dict("records")
    for row in rows:
        if readers := sorted(left_out.get(row["sample_id"], ())):
            kept = join_annotations(annotations, np.delete(row["annotation_ids"], readers).tolist())
            one_nodule = np.zeros(len(kept), int)
            described = describe_nodules(Grouping(kept, one_nodule, one_nodule > 0))
            row |= described.drop(columns=["sample_id", "is_unresolved"]).to_dict("records")[0]
            for column in ("reader_sessions", "reader_status"):
                row[column] = [each for k, each in enumerate(row[column]) if k not in readers]
    return pd.DataFrame(rows, columns=nodules.columns)


def _unknown_error(decision: LabelDecision, noun: str, name: str, valid: list[str]) -> InputError:
    return InputError(
        f"{decision.place} names the {noun} {name!r}, which is unknown",
        suggest_name(name, valid),
        "copy the nodule's id and its reader from the report's page about the readers",
    )
