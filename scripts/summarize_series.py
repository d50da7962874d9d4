"""Collect the findings about all series in one table.

Method
    Rows are copied and sorted by patient and series; a series in two shards is an error. Local
    series without a selected nodule weren't checked: they are listed as `not selected`.
"""

import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.logs import LOG, log_counts
from quorum.core.table_schemas import column_names
from quorum.core.tables import check_table


def not_selected(files: pd.DataFrame, series: pd.DataFrame, checked) -> pd.DataFrame:
    """Return a finding for every local series that is in no shard."""
    files = files[~files["series_uid"].isin(checked)]
    found = files.drop_duplicates("series_uid")[["series_uid", "images_uid", "kind", "data_kind"]]
    found["num_files"] = found["series_uid"].map(files["series_uid"].value_counts()).astype(int)
    found = found.merge(series[["series_uid", "patient_id", "num_instances"]], on="series_uid")
    found["num_expected"] = found["num_instances"].where(found["kind"] == "dicom")
    found["reason"] = "none of its nodules was selected"
    is_short = found["num_files"] < found["num_expected"]
    counts = [found.loc[is_short, name].astype(str) for name in ("num_files", "num_expected")]
    found.loc[is_short, "reason"] += "; " + counts[0] + " of its " + counts[1] + " slices found"
    return found.assign(decision="not selected").reindex(columns=column_names("findings"))


def main(argv=None):
    """Read all findings, write one table."""
    reads = "findings+ files? series?"
    args = make_parser(__doc__, reads=reads, writes="series=findings").parse_args(argv)
    found, files, known = args.read()
    if files is not None:
        others = not_selected(files, known, found["series_uid"])
        found = pd.concat([found, check_table(others, "findings", args.files)])
    doubled = found.loc[found["series_uid"].duplicated(), "series_uid"]
    if len(doubled):
        raise InputError(
            f"the series {doubled.iloc[0]} is in two shards",
            "each series in one shard",
            "recreate the shards: remove plan_shards and check_images from the results",
        )
    for decision, count in found.groupby("decision").size().items():
        LOG.info("%s: %d series", decision, count)
    log_counts("series", came_in=len(found), went_out=len(found))
    args.write(__file__, series=found.sort_values(["patient_id", "series_uid"]))


if __name__ == "__main__":
    run_command(main)
