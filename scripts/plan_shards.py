"""Assign samples to shards, the units of parallel work, and estimate the disk space per shard.

Reads
    --series  index of the series that are downloaded, if any: number of bytes
Writes
    --out-shards  one <shard>.parquet per shard; may be empty (table listed_samples)
Method
    A patient's shard is the SHA-256 of the patient id modulo the number of shards, so if the list
    changes, only the affected shards do. The log says how much a public source would have to send.
"""

import math
from pathlib import Path

import pandas as pd

from quorum.core.command import make_parser, provenance, run_command
from quorum.core.errors import InputError
from quorum.core.files import sha256_text
from quorum.core.logs import LOG, log_counts
from quorum.core.table_schemas import column_names
from quorum.core.tables import read_columns
from quorum.samples.listing import read_rows, write_rows
from quorum.sources.disk_space import CUBE_MB

BYTES_PER_MB = 1_000_000


def shard_of(patient_id: str, num_shards: int) -> int:
    """Return a patient's shard, from 0; changing the cohort never moves a patient."""
    return int(sha256_text(patient_id), 16) % num_shards


def shard_name(number: int) -> str:
    """Return a shard's name, for example `shard03`."""
    return f"shard{number:02d}"


def divide(rows: list, num_shards: int) -> dict:
    """Return each shard's samples by the shard's name, including empty shards."""
    shards = {shard_name(number): [] for number in range(num_shards)}
    for row in rows:
        shards[shard_name(shard_of(row["patient_id"], num_shards))].append(row)
    return shards


def plan_disk(shards: dict, num_bytes: dict) -> pd.DataFrame:
    """Return the table shard_plan; `num_bytes` has the size of each series that is downloaded."""
    plan = []
    for name, rows in shards.items():
        series = {uid for row in rows for uid in row["images"]}
        size = sum(num_bytes.get(uid, 0) for uid in series)
        disk_mb = math.ceil(size / BYTES_PER_MB) + math.ceil(len(rows) * CUBE_MB)
        plan.append((name, len(series), len(rows), size, disk_mb))
    return pd.DataFrame(plan, columns=column_names("shard_plan"))


def require_shard_files(paths: list, num_shards: int):
    """Raise an InputError unless there is one correctly named path per shard."""
    expected = [shard_name(number) for number in range(num_shards)]
    if [Path(path).stem for path in paths] != expected:
        raise InputError(
            f"--out-shards names {' '.join(Path(path).name for path in paths)}",
            f"{num_shards} files named {expected[0]} to {expected[-1]}, in that order",
            "correct --out-shards or --num-shards",
        )


def main(argv=None):
    """Read the list, divide it, write every shard's table and the summary."""
    options = {"reads": "samples=listed_samples", "writes": "summary=shard_plan"}
    parser = make_parser(__doc__, "series? num-shards", outputs="shards+", **options)
    args = parser.parse_args(argv)
    require_shard_files(args.out_shards, args.num_shards)
    rows, num_bytes = read_rows(args.samples), {}
    if args.series:
        num_bytes = dict(read_columns(args.series, "series_uid", "num_bytes").to_numpy())
    shards = divide(rows, args.num_shards)
    log_counts("samples", came_in=len(rows), went_out=sum(map(len, shards.values())))
    # Without the whole list's digest: a shard whose samples are the same stays the same file.
    made_by = provenance(__file__, args) | {"input_sha256": {}}
    for path, part in zip(args.out_shards, shards.values(), strict=True):
        write_rows(part, path, made_by)
    plan = plan_disk(shards, num_bytes)
    if num_bytes:
        counts = plan["num_series"].sum(), len(num_bytes), plan["num_bytes"].sum() / 1e9
        LOG.info("to download from a public source: %d of %d series, %.1f GB", *counts)
    args.write(__file__, summary=plan)


if __name__ == "__main__":
    run_command(main)
