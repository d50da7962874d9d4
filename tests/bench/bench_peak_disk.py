"""Benchmark of a streamed run's peak disk space, compared with its estimate and budget; not tested.

Synthetic series (slabs around the contours, full-size plain slices) are stored under the index's
keys on a local S3 server; the run downloads, checks and cuts them shard by shard, as with
config/studies/lidc.yaml. A thread sums the bytes of images and cubes about twenty times per second.
Run it with: python tests/bench/bench_peak_disk.py
"""

import argparse
import os
import sys
import tempfile
import threading
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "scripts"), str(ROOT / "tests/helpers")]

import fake_series  # noqa: E402
from annotation_factory import real_tables  # noqa: E402
from s3_server import s3_server  # noqa: E402
from workflow_copy import copy_project, quorum  # noqa: E402

from quorum.core.tables import read_table  # noqa: E402
from quorum.download.disk_space import estimate_disk  # noqa: E402
from quorum.samples.listing import read_listing  # noqa: E402

CONFIG = """\
source: {{kind: idc, endpoint: "{endpoint}", index: {index}, concurrent_shards: {at_once},
  disk_budget_gb: {budget}}}
select_nodules: {{num_patients: {patients}}}
plan_shards: {{num_shards: {shards}}}
"""


def build_targets(project: Path, *targets):
    """Build targets as `make run` does."""
    result = quorum(project, "train", *targets, "--configfile", "config/streamed.yaml")
    if result.returncode:
        raise SystemExit(result.stdout[-3000:])


def disk_use(results: Path) -> tuple[int, int, int]:
    """Return the bytes of images and of cubes, and the number of shards with images."""
    image_bytes = cube_bytes = 0
    shards = set()
    for folder, _, names in os.walk(results):
        parts = Path(folder).relative_to(results).parts
        for name in names:
            try:
                size = os.stat(os.path.join(folder, name)).st_size
            except FileNotFoundError:
                # The run has deleted or moved it since it was listed.
                continue
            if parts[:1] == (".partial",) or parts[:1] == ("download_images",):
                image_bytes += size
                shards |= {part for part in parts if part.startswith("shard")}
            elif parts[:1] == ("make_samples",):
                cube_bytes += size
    return image_bytes, cube_bytes, len(shards)


def watch(results: Path, is_over: threading.Event, seen: list[tuple[int, int, int]]):
    """Append `disk_use` to `seen` twenty times a second, until `is_over` is set."""
    while not is_over.wait(0.05):
        seen.append(disk_use(results))


def main():
    """Create the series, serve them, run, measure, print."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--patients", type=int, default=24)
    parser.add_argument("--shards", type=int, default=12)
    parser.add_argument("--at-once", type=int, default=2)
    parser.add_argument("--budget-gb", type=float, default=1.0)
    args = parser.parse_args()
    values = {"patients": args.patients, "shards": args.shards, "at_once": args.at_once}
    with tempfile.TemporaryDirectory() as name, s3_server(5795) as endpoint:
        folder = Path(name)
        project = copy_project(folder / "project")
        config = project / "config" / "streamed.yaml"
        # A first plan, without index and budget, only tells which series the server needs.
        config.write_text(CONFIG.format(endpoint=endpoint, index="null", budget="null", **values))
        build_targets(project, "results/plan_shards/shards.csv")
        tables = real_tables()
        results = project / "results"
        uids = set()
        for path in results.glob("plan_shards/shard[0-9]*.parquet"):
            uids.update(sample.series_uids[0] for sample in read_listing(path))
        series = read_table(tables["series"], "series")
        folders = fake_series.write_slabs(
            folder / "drawn", series[series["series_uid"].isin(uids)], tables
        )
        fake_series.write_index(folder / "index.parquet", folders)
        fake_series.move_to_server(endpoint, folders)

        # Plan again, with the index of these series, and estimate the disk space.
        index = f'"{folder / "index.parquet"}"'
        config.write_text(
            CONFIG.format(endpoint=endpoint, index=index, budget=args.budget_gb, **values)
        )
        build_targets(project, "results/plan_shards/shards.csv")
        estimate = estimate_disk(
            read_table(results / "plan_shards" / "shards.csv", "shard_sizes"),
            concurrent=args.at_once,
        )

        # Make the cubes, while a thread measures the disk space.
        is_over = threading.Event()
        seen = []
        watcher = threading.Thread(target=watch, args=(results, is_over, seen))
        watcher.start()
        shards = [f"results/make_samples/shard{k:02d}.h5" for k in range(args.shards)]
        build_targets(project, *shards)
        is_over.set()
        watcher.join()
        max_images, max_cubes, num_shards = (max(column) for column in zip(*seen, strict=True))
        peak = max(image_bytes + cube_bytes for image_bytes, cube_bytes, _ in seen)
        print(
            f"{estimate.num_series} series of {estimate.fetched_gb * 1e3:.0f} MB in {args.shards} "
            f"shards, {args.at_once} at once; {len(seen)} measurements"
        )
        print(
            f"estimated peak {estimate.peak_gb * 1e3:.0f} MB, budget {args.budget_gb * 1e3:.0f} MB"
        )
        print(
            f"seen: {peak / 1e6:.0f} MB (images {max_images / 1e6:.0f} MB of {num_shards} shards, "
            f"cubes {max_cubes / 1e6:.0f} MB); left at the end "
            f"{disk_use(results)[0] / 1e6:.0f} MB of images"
        )


if __name__ == "__main__":
    main()
