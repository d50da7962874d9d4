"""The steps from a data set to its samples, as the rules run them, for tests of what comes later.

plan = write_plan(folder / "plan.parquet", nodules, contours)    # nodules with their outlines
cubes = make_cubes(folder, plan, findings=.., slices=..)         # a shard of them
samples, tables = make_data_set(folder, kind="digits")           # any data set
"""

import json
from pathlib import Path

import check_samples
import list_samples
import make_samples
import plan_shards
import split_patients
from plan_shards import shard_name

from quorum.core.tables import read_table, write_table
from quorum.datasets.lidc.nodules import nodule_strata
from quorum.images.contours import contours_by_annotation
from quorum.samples.listing import write_rows
from quorum.samples.shards import open_shards


def write_plan(path, nodules, contours=None) -> Path:
    """Write the rows of a table nodules as a list of samples; return its path."""
    table = path.with_suffix(".nodules.csv")
    write_table(nodules, table, "nodules", {})
    nodules = read_table(table, "nodules")  # as a run has them
    wanted = {name for ids in nodules["annotation_ids"] for name in ids}
    known = contours_by_annotation(read_table(contours, "contours"), wanted) if contours else {}
    strata = nodule_strata(nodules) if len(nodules) else []
    rows = [
        {**row, "strata": own, "images": [row["series_uid"]],
         "outlines": [known.get(name, []) for name in row["annotation_ids"]]}
        for row, own in zip(nodules.to_dict("records"), strata, strict=True)
    ]  # fmt: skip
    write_rows(rows, path, {})
    return path


def write_about(path, source: dict, spacing_mm=(1, 1, 1)) -> Path:
    """Write what the samples of a source have in common; return its path."""
    path.write_text(json.dumps(list_samples.describe(source, spacing_mm, "for a test")))
    return path


def words(**flags) -> list:
    """Return flags as a command line; a list gives several values."""
    found = []
    for name, value in flags.items():
        values = value if isinstance(value, list | tuple) else [value]
        found += [f"--{name.replace('_', '-')}", *map(str, values)]
    return found


def make_cubes(folder, plan, *, kind="local", **flags):
    """Make one shard of nodules below a folder; return the opened shard."""
    outputs = {f"out_{name}": folder / f"shard00.{name}.csv" for name in ("samples", "outlines")}
    outputs |= {"out_shard": folder / "shard00.h5", "out_dropped": folder / "shard00.dropped.csv"}
    folder.mkdir(parents=True, exist_ok=True)
    about = write_about(folder / "about.json", {"kind": kind})
    options = {"shape_vox": (40, 80, 80), **outputs, **flags}
    make_samples.main(words(plan=plan, about=about, **options))
    return open_shards(options["out_shard"])


def make_data_set(folder, num_shards=1, spacing_mm=None, **source) -> tuple:
    """List, make, split and check a data set; return the samples and the folder of their tables."""
    listed = {"samples": folder / "listed.parquet", "dropped": folder / "left_out.csv"}
    about, names = folder / "about.json", [shard_name(k) for k in range(num_shards)]
    spacing = {"spacing_mm": spacing_mm} if spacing_mm else {}
    outputs = {f"out_{name}": path for name, path in (listed | {"about": about}).items()}
    outputs["out_names"] = folder / "names.csv"
    list_samples.main(words(source=json.dumps(source), **spacing, **outputs))
    plans = [folder / f"{name}.parquet" for name in names]
    plan_shards.main(
        words(samples=listed["samples"], num_shards=num_shards, out_shards=plans,
              out_summary=folder / "shards.csv")
    )  # fmt: skip
    parts = {key: [folder / f"{name}.{key}.csv" for name in names]
             for key in ("samples", "outlines", "dropped")}  # fmt: skip
    parts["shards"] = [folder / f"{name}.h5" for name in names]
    for number, plan in enumerate(plans):
        own = {
            f"out_{key.replace('shards', 'shard')}": paths[number] for key, paths in parts.items()
        }
        make_samples.main(words(plan=plan, about=about, **own))
    tables = ("checks", "volumes", "samples", "outlines", "dropped", "grid")
    checked = {f"out_{name}": folder / f"{name}.csv" for name in tables}
    check_samples.main(
        words(listed=listed["samples"], left_out=listed["dropped"], about=about, **parts, **checked)
    )
    return open_shards(parts["shards"]), folder


def split(folder, num_folds=3, test_fraction=0, **flags):
    """Split a data set of `make_data_set`; return each patient's part."""
    own = {"num_folds": num_folds, "test_fraction": test_fraction, "seed": 0, **flags}
    out = folder / "splits.csv"
    split_patients.main(words(samples=folder / "listed.parquet", **own, out_splits=out))
    return read_table(out, "splits").set_index("patient_id")["part"]
