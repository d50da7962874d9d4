"""Benchmark from one real series' DICOM files to its cubes in HDF5: Quorum and the usual script.

    QUORUM_REAL_DATA=... python tests/bench/bench_cubes.py

The usual script: pylidc's volume of the whole scan, pylidc's consensus, `scipy.ndimage.zoom` of
the whole volume to 1 mm (linear), crop, gzip HDF5. Quorum: the rule make_samples, and separately
find_images and check_images, which read every header first. Each runs in its own process with one
thread; imports count for memory, but not for time.
Required: at least 8 times as fast, at most 40 % of the peak memory.
"""

import importlib
import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).parents[1] / "helpers"))

PATIENT = "LIDC-IDRI-0001"
SERIES_UID = "1.3.6.1.4.1.14519.5.2.1.6279.6001.179049373636438705059720603192"
CUBE_XYZ = (80, 80, 40)
REPEATS = 3
USUAL = "usual script"
RULES = ("find_images", "check_images", "make_samples")
# The steps load these on first use, and imports aren't timed.
LAZY_IMPORTS = (
    "SimpleITK",
    "pyarrow.compute",
    "pyarrow.parquet",
    "pydicom.pixels",
    "quorum.datasets.lidc.cubes",
    "quorum.images.dicom.pixels",
    "scipy.ndimage",
)


class Cost(NamedTuple):
    wall_s: float
    cpu_s: float
    peak_mb: float


def main():
    """Measure both sides and print their ratios. With arguments, run one part of that."""
    root = Path(os.environ["QUORUM_REAL_DATA"], "lidc-dicom")
    match sys.argv[1:]:
        case ["prepare", folder]:
            prepare(Path(folder))
        case [side, folder] if side == USUAL:
            print(json.dumps(time_call(load_usual_script(Path(folder), root))))
        case [side, folder]:
            print(json.dumps(time_call(load_rule(side, Path(folder), root))))
        case _:
            with tempfile.TemporaryDirectory() as folder:
                # In a process of its own: later children would inherit this one's peak memory.
                run_part("prepare", folder)
                report({side: best_cost(side, folder) for side in (USUAL, *RULES)})


def report(costs: dict[str, Cost]):
    """Print the costs of the usual script and of each rule, given by name, and their ratios."""
    for name, cost in costs.items():
        print(f"{name:14} {cost.wall_s:6.2f} s, {cost.cpu_s:6.2f} s of CPU, {cost.peak_mb:4.0f} MB")
    for key, clock in (("wall_s", "by the clock"), ("cpu_s", "in CPU time")):
        seconds = {name: getattr(cost, key) for name, cost in costs.items()}
        all_rules_s = sum(seconds[rule] for rule in RULES)
        speedup = seconds[USUAL] / seconds["make_samples"]
        print(
            f"make_samples is {speedup:.1f} times as fast {clock}, "
            f"with find_images and check_images {seconds[USUAL] / all_rules_s:.1f} times"
        )
    peak_mb = max(costs[rule].peak_mb for rule in RULES)
    print(f"peak memory: {peak_mb / costs[USUAL].peak_mb:.0%} of the usual script's")


def best_cost(name: str, folder: str) -> Cost:
    """Return the lowest times and memory of `REPEATS` runs of a rule or of the usual script."""
    runs = [json.loads(run_part(name, folder).splitlines()[-1]) for _ in range(REPEATS)]
    return Cost(*map(min, zip(*runs, strict=True)))


def run_part(part: str, folder: str) -> str:
    """Run this file on one part of the benchmark in a new process; return what it prints."""
    environment = os.environ | {"OMP_NUM_THREADS": "1", "OPENBLAS_NUM_THREADS": "1"}
    command = [sys.executable, __file__, part, folder]
    return subprocess.check_output(command, text=True, env=environment)


def time_call(work) -> Cost:
    started = time.perf_counter()
    started_cpu = time.process_time()
    work()
    return Cost(
        wall_s=time.perf_counter() - started,
        cpu_s=time.process_time() - started_cpu,
        peak_mb=resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024,
    )


def prepare(folder: Path):
    """Make the tables that come before the images, up to the list of the patient's nodules."""
    from sample_steps import write_assignment, write_source_description

    from quorum.config.cohort import GroupingConfig
    from quorum.core.tables import read_table
    from quorum.steps.group_annotations import group_annotations
    from quorum.steps.list_series import list_series
    from quorum.steps.read_annotations import read_annotations

    series = folder / "series.csv"
    slices = folder / "slices.parquet"
    annotations = folder / "annotations.csv"
    contours = folder / "contours.parquet"
    list_series(out_series=series, out_slices=slices)
    read_annotations(
        series=series,
        out_annotations=annotations,
        out_contours=contours,
    )
    group_annotations(
        annotations=annotations,
        contours=contours,
        slices=slices,
        series=series,
        out_nodules=folder / "nodules.csv",
        config=GroupingConfig(),
    )
    nodules = read_table(folder / "nodules.csv", "nodules")
    is_wanted = (nodules["patient_id"] == PATIENT) & (nodules["num_annotations"] == 4)
    write_assignment(folder / "shard00.parquet", nodules[is_wanted], contours)
    write_source_description(folder / "description.json", {"kind": "local"})


def load_rule(rule: str, folder: Path, root: Path):
    """Import one of Quorum's steps that read images, and return a call of it."""
    from quorum.config.samples import SamplesConfig
    from quorum.images.settings import ImageChecksConfig

    for module in LAZY_IMPORTS:
        importlib.import_module(module)
    step = getattr(importlib.import_module(f"quorum.steps.{rule}"), rule)
    arguments = {
        "find_images": {
            "series": folder / "series.csv",
            "threads": 1,
            "out_files": folder / "files.csv",
            "out_unused": folder / "unused.csv",
        },
        "check_images": {
            "assignment": folder / "shard00.parquet",
            "files": folder / "files.csv",
            "series": folder / "series.csv",
            "slices": folder / "slices.parquet",
            "out_issues": folder / "issues.csv",
            "out_slices": folder / "checked_slices.parquet",
            "config": ImageChecksConfig(),
        },
        "make_samples": {
            "assignment": folder / "shard00.parquet",
            "description": folder / "description.json",
            "issues": folder / "issues.csv",
            "slices": folder / "checked_slices.parquet",
            "out_shard": folder / "shard00.h5",
            "out_samples": folder / "samples.csv",
            "out_structure_agreement": folder / "structure_agreement.csv",
            "out_dropped": folder / "dropped.csv",
            "config": SamplesConfig(),
        },
    }
    return lambda: step(root=root, **arguments[rule])


def load_usual_script(folder: Path, root: Path):
    """Return the usual script as a function, after doing its imports so that they aren't timed."""
    import h5py
    import numpy as np
    from pylidc_today import import_pylidc
    from scipy.ndimage import zoom

    pylidc = import_pylidc(root)

    def usual_script():
        scans = pylidc.query(pylidc.Scan)
        scan = scans.filter(pylidc.Scan.series_instance_uid == SERIES_UID).first()
        volume = scan.to_volume(verbose=False)  # (rows, columns, slices)
        # Zooming by the voxels' size in mm gives voxels of 1 mm.
        factors = np.array([scan.pixel_spacing, scan.pixel_spacing, scan.slice_spacing])
        cubes = {"image": [], "mask": []}
        for annotations in scan.cluster_annotations():
            if len(annotations) != 4:
                continue
            consensus, box, _ = pylidc.utils.consensus(annotations)
            mask = np.zeros(volume.shape, bool)
            mask[box] = consensus
            center = np.array([(side.start + side.stop - 1) / 2 for side in box])
            start = np.rint(center * factors - np.array(CUBE_XYZ) / 2).astype(int)
            crop = tuple(map(slice, start, start + CUBE_XYZ))
            image_1mm = zoom(volume, factors, order=1)
            mask_1mm = zoom(mask.astype(np.float32), factors, order=1) >= 0.5
            cubes["image"].append(image_1mm[crop].T.astype(np.int16))
            cubes["mask"].append(mask_1mm[crop].T.astype(np.uint8))
        with h5py.File(folder / "usual.h5", "w") as file:
            for name, arrays in cubes.items():
                chunks = (1, *arrays[0].shape)
                file.create_dataset(name, data=np.stack(arrays), compression="gzip", chunks=chunks)

    return usual_script


if __name__ == "__main__":
    main()
