"""The analysis plan, frozen before the test set is used, and the log of every such use.

Each use is a separate file in the folder `looks` next to the frozen plan, so that parallel jobs
never write to the same file, and none is lost when a job's declared outputs are removed.
"""

import datetime
import hashlib
import json
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.core.code_digest import code_digest
from quorum.core.errors import InputError, reading
from quorum.core.files import sha256_file, sha256_text, write_text
from quorum.core.schema import read_checked
from quorum.core.table_schemas import column_names

TEST = "test"
DAMAGED = (OSError, ValueError, KeyError, TypeError)  # what reading a broken JSON file raises


def read_plan(path) -> dict:
    """Return the analysis plan after checking it against its schema."""
    return read_checked(path, "analysis_plan", "the analysis plan", "config/analysis_plan.yaml")


def plan_digest(plan: dict) -> str:
    """Return the SHA-256 of a plan's content, which ignores comments."""
    return sha256_text(json.dumps(plan, sort_keys=True))


def read_frozen_plan(path) -> dict:
    """Return the frozen plan: plan, plan_sha256, frozen_utc; refuse one that was edited by hand."""
    expected = "plan.json of the rule freeze_plan, stored before the test set was predicted"
    if not path:
        raise InputError(
            "the test set can't be used without a frozen analysis plan",
            expected,
            "run the rule freeze_plan first, and pass its file as --frozen-plan",
        )
    with reading(f"the frozen plan {path}", expected, "run freeze_plan again", DAMAGED):
        frozen = json.loads(Path(path).read_text(encoding="utf-8"))
        is_whole = frozen["plan_sha256"] == plan_digest(frozen["plan"])
    if not is_whole:
        raise InputError(
            f"the plan in {path} doesn't match the digest stored with it",
            expected,
            "restore that file; a frozen plan must not be edited",
        )
    return frozen


def check_same_plan(attributes, frozen: dict):
    """Raise an InputError unless test set predictions, by their attributes, follow this plan."""
    found = str(attributes.get("analysis_plan_sha256", "none"))
    if found != frozen["plan_sha256"]:
        raise InputError(
            f"the predictions of the test set were made under the analysis plan {found[:16]}",
            f"the frozen plan {frozen['plan_sha256'][:16]}",
            "predict the test set again with the rule predict_samples, under this plan",
        )


def log_look(folder, experiment: str, *, predictions: list, plan: dict):
    """Log that the test set is used now, before anything is scored; refuse to without a log.

    `predictions` are the files to be scored: predicted images, or the models.
    """
    if not folder:
        raise InputError(
            "the test set can't be used without logging it",
            "a folder that logs each use of the test set",
            "pass it as --looks",
        )
    now = datetime.datetime.now(datetime.UTC)
    look = {
        "time_utc": now.isoformat(timespec="seconds"),
        "experiment": str(experiment),
        "network": plan["plan"]["network"],
        "predictions_sha256": sha256_text(" ".join(map(content_digest, predictions))),
        "plan_sha256": plan["plan_sha256"],
        "frozen_utc": plan["frozen_utc"],
        "code_digest": code_digest("score_predictions"),
    }
    path = Path(folder) / f"{now:%Y%m%dT%H%M%S%f}_{experiment}.json"
    write_text(path, json.dumps(look, indent=1) + "\n")


def content_digest(path) -> str:
    """Return a digest of a file; of HDF5, only of its arrays, not of when and how it was made."""
    import h5py

    if not h5py.is_hdf5(path):
        return sha256_file(path)
    with h5py.File(path, "r", locking=False) as file:  # as `open_hdf5`, which may have it open
        rows = (np.asarray(row).tobytes() for name in sorted(file) for row in file[name])
        return hashlib.sha256(b"".join(hashlib.sha256(row).digest() for row in rows)).hexdigest()


def read_looks(folder) -> pd.DataFrame:
    """Return the table `looks`, oldest first; empty if there are none.

    Scoring the same predictions again is the same look. Only the first look of all is not
    exploratory, if it is at the network that the plan names.
    """
    names = [name for name in column_names("looks") if name not in ("look", "is_exploratory")]
    rows, fix = [], "restore it: the log is part of the result"
    for path in sorted(Path(folder).glob("*.json")) if folder else []:
        with reading(path, "a log entry for the test set, by score_predictions", fix, DAMAGED):
            look = json.loads(path.read_text(encoding="utf-8"))
            is_named = look.get("network") == look["experiment"]
            rows.append({name: look[name] for name in names} | {"is_exploratory": not is_named})
    frame = pd.DataFrame(rows, columns=column_names("looks"), dtype=object)
    frame = frame.sort_values("time_utc", kind="stable", ignore_index=True)
    seen = frame["experiment"] + " " + frame["predictions_sha256"]
    frame["look"] = pd.factorize(seen)[0] + 1
    frame["is_exploratory"] |= frame["look"] > 1
    return frame
