"""The files that read_scans writes for a shard, and the tables of the shards that are wanted."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import pandas as pd

from quorum.core.table_schemas import column_names
from quorum.core.tables import check_table, read_table


@dataclass(frozen=True)
class ShardResults:
    """The paths in one shard's folder of results."""

    folder: Path

    @property
    def series(self) -> Path:
        """Its table `listed_series`."""
        return self.folder / "series.parquet"

    @property
    def findings(self) -> Path:
        """Its table `shard_findings`."""
        return self.folder / "findings.parquet"

    @property
    def settings(self) -> Path:
        """The `CohortReadingConfig` that it was read with."""
        return self.folder / "settings.json"

    @property
    def code_digest(self) -> Path:
        """The digest of the code that it was read with."""
        return self.folder / "code_digest.txt"

    def record(self, scan_id: str) -> Path:
        """Return the file of a scan's `ScanRecord`. It exists if the scan was read."""
        return self.folder / f"{scan_id}.npz"

    def key_image(self, scan_id: str, rank: int) -> Path:
        """Return the file of a finding's picture."""
        return self.folder / f"{scan_id}-{rank}.jpg"


def read_wanted_rows(path_by_id: Mapping[str, Path], table: str, id_column: str) -> pd.DataFrame:
    """Return the rows of the wanted scans or timelines, gathered from their shards' tables.

    A shard never changes, so it may also hold rows that are no longer wanted. These are left out.

    Args:
        path_by_id: For each wanted id, the table of its shard.
        table: The name of the tables' schema.
        id_column: The column of the ids.
    """
    wanted_ids = set(path_by_id)
    parts = []
    for path in sorted(set(path_by_id.values())):
        rows = read_table(path, table)
        is_wanted = [item_id in wanted_ids for item_id in rows[id_column]]
        if any(is_wanted):
            parts.append(rows[is_wanted])
    if parts:
        return pd.concat(parts, ignore_index=True)
    # Without rows, return an empty table. A name with * is a pattern for columns, not a column.
    fixed_columns = [name for name in column_names(table) if "*" not in name]
    return check_table(pd.DataFrame(columns=fixed_columns), table, "no shard")
