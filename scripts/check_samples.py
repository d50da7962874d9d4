"""Check the samples in all shards: counts, split, masks; for nodules also volumes and alignment.

Method
    This script never stops the run; the rule accept_samples does, once the findings are written.
    Limits on the volume error: above 8 mm, a bias of at most 1 % and a mean absolute difference of
    at most 3 %; up to 8 mm, a bias of at most 2 %. Below 100 nodules the limits are wider.
"""

import json
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.logs import LOG, progress
from quorum.core.table_schemas import column_names
from quorum.samples import checks
from quorum.samples.alignment import judge_alignment
from quorum.samples.grid import describe_grid
from quorum.samples.shards import open_shards

READS = """listed=listed_samples left-out=dropped_samples about splits? shards+ samples+ outlines+
dropped=dropped_samples+"""
WRITES = "checks volumes samples outlines dropped=dropped_samples grid"
MAX_ALIGNED = 256


def volume_rows(cubes, measures: list) -> list:
    """Return the rows of the table volumes for some cubes."""
    voxel_mm3 = cubes.spacing_mm**3
    rows = []
    for index, found in enumerate(measures):
        natives = cubes.volume_native_mm3[index]
        pairs = [(f"reader{k + 1}", natives[k], count) for k, count in enumerate(found["voxels"])]
        pairs.append(("consensus", cubes.consensus_native_mm3[index], found["consensus"]))
        common = {
            "sample_id": cubes.sample_id[index],
            "diameter_mm": cubes.diameter_mm[index],
            "is_truncated": bool(cubes.is_truncated[index]),
            "data_kind": cubes.columns["data_kind"][index],
        }
        for subject, native, count in pairs:
            volumes = {"volume_native_mm3": native, "volume_grid_mm3": count * voxel_mm3}
            rows.append({**common, "subject": subject, **volumes})
    return rows


def alignment_checks(cubes) -> list:
    """Check that masks lie on edges in the image; a set too small to tell passes."""
    # From large sets, some evenly spaced nodules are enough, and take less memory.
    chosen = np.unique(np.linspace(0, len(cubes) - 1, MAX_ALIGNED).astype(int))
    return judge_alignment(
        [cubes.image(index)[0] for index in chosen],
        [cubes.consensus(index, "majority")[0] for index in chosen],
        [cubes.coverage(index) for index in chosen],
    )


def shard_checks(path) -> tuple:
    """Return a shard's checks, its rows of the table volumes, and the measurements of its cubes."""
    samples, scope = open_shards(path), Path(path).stem
    are_cubes = "consensus_native_mm3" in samples.columns
    measure = checks.measure_cube if are_cubes else checks.measure_sample
    measures = [measure(samples, index) for index in range(len(samples))]
    found, volumes = checks.check_content(samples, scope, measures), []
    if are_cubes:
        found += checks.check_centres(samples, scope)
        found += checks.check_nodules(samples, scope, measures)
        volumes = volume_rows(samples, measures)
    samples.close()
    return found, volumes, measures if are_cubes else []


def main(argv=None):
    """Check each shard, then all of them together, and write the findings."""
    args = make_parser(__doc__, reads=READS, writes=WRITES).parse_args(argv)
    listed, left_out, splits, samples, outlines, dropped = args.read()
    results, rows, measures = [], [], []
    for path in progress(args.shards, "shards"):
        for every, found in zip((results, rows, measures), shard_checks(path), strict=True):
            every += found
    volumes, cubes = pd.DataFrame(rows, columns=column_names("volumes")), open_shards(args.shards)
    results += checks.check_counts(listed, cubes.sample_id, dropped)
    if splits is not None:
        results += checks.check_patients(splits, listed)
        results += checks.check_classes(splits, listed) if listed["class"].notna().any() else []
    if measures:
        results += checks.check_volumes(volumes) + checks.check_staple(measures)
        results += alignment_checks(cubes)
    grid = describe_grid(samples, json.loads(Path(args.about).read_text(encoding="utf-8")))
    tables = {"samples": samples, "outlines": outlines, "dropped": pd.concat([left_out, dropped])}
    tables = {name: one.sort_values("sample_id", kind="stable") for name, one in tables.items()}
    args.write(__file__, checks=results, volumes=volumes, grid=grid, **tables)
    failed = [check for check in results if not check.is_passed]
    for check in failed:
        LOG.info("failed: %s (%s): %s, limit %s; %s", *check[:2], *check[3:])
    LOG.info("%d checks, %d failed; %d samples", len(results), len(failed), len(cubes))


if __name__ == "__main__":
    run_command(main)
