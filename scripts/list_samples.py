"""List the samples of any data set, with all that is needed to make them.

Reads
    --source      the configuration's block `source` as JSON; `kind` selects the data set
    --tables      the tables that the data set asks for (TABLES in its file), in that order, or the
                  index of a public collection
Writes
    --out-about   JSON: the source, the outlined structures, the samples' fields, the voxel size
Method
    Whatever is special to a data set ends here. No image is read, only its header if the voxel
    size is to be chosen. Patients of your own DICOM files have pseudonyms from here on.
Source
    Voxel size: Isensee 2021, nnU-Net, doi 10.1038/s41592-020-01008-z.
"""

import json
import secrets
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from quorum.core.command import make_parser, provenance, run_command
from quorum.core.errors import Dropped, InputError
from quorum.core.files import write_text, write_whole
from quorum.core.logs import log_counts, progress
from quorum.core.plugs import DATA_SETS
from quorum.images.image_files import read_header
from quorum.samples.from_files import usable
from quorum.samples.grid import choose_spacing
from quorum.samples.listing import dropped_row, hide_names, write_rows


def list_rows(source: dict, tables: list) -> list:
    """Return the samples that a data set lists, one dict each; their ids must be unique."""
    module = DATA_SETS.load(source["kind"])
    names = getattr(module, "TABLES", ["index"][: len(tables)])
    listed = module.list_samples(source, dict(zip(names, tables, strict=True)))
    ids = listed[["sample_id", "patient_id"]]
    twice = listed.loc[listed["sample_id"].duplicated(), "sample_id"]
    if listed.empty or ids.isna().any(axis=None) or len(twice):
        found = f"lists {len(listed)} samples, {ids.isna().sum().sum()} of them without an id"
        raise InputError(
            f"the data set {source['kind']} {found}, {len(twice)} duplicated {list(twice[:3])}",
            "at least one sample, each with a unique id and a patient id",
            "correct the source, or its file in scripts/quorum/datasets",
        )
    return listed.to_dict("records")


def measure(module, source: dict, row: dict):
    """Return an image's size and spacing from its header, or a Dropped with the reason."""
    try:
        if row.get("dropped"):
            raise Dropped(*row["dropped"])
        if row.get("is_listed_later"):
            raise InputError(
                "the voxel size can't be chosen from images that aren't downloaded yet",
                "make_samples.spacing_mm, along z, y, x",
                "set it, for example: --config 'make_samples={spacing_mm: [3, 2, 2]}'",
            )
        if hasattr(module, "measure"):
            return module.measure(source, row)
        if not isinstance(row["path"], str):
            raise Dropped("no image", "its file is missing")
        geometry = usable(read_header, row["path"])[1]
        return geometry.shape, geometry.spacing_mm
    except Dropped as dropped:
        return dropped


def sort_out(rows: list, source: dict, *, is_measured: bool, threads: int) -> tuple:
    """Return the rows that can be samples, their images' sizes, and rows of dropped_samples."""
    module, found = DATA_SETS.load(source["kind"]), []
    if is_measured:
        with ThreadPoolExecutor(threads) as pool:
            sizes = pool.map(partial(measure, module, source), rows)
            found = list(progress(sizes, "headers", len(rows)))
    else:
        found = [Dropped(*row["dropped"]) if row.get("dropped") else None for row in rows]
    kept, sizes, dropped = [], [], []
    for row, size in zip(rows, found, strict=True):
        if isinstance(size, Dropped):
            dropped.append(dropped_row(row, size, source.get("root")))
        else:
            kept.append(row)
            sizes.append(size)
    return kept, sizes, dropped


def describe(source: dict, spacing_mm, why: str) -> dict:
    """Return what the samples of a data set have in common."""
    module = DATA_SETS.load(source["kind"])
    about = {"source": source, "spacing_mm": list(spacing_mm), "why": why}
    for name in ("structures", "fields"):
        fixed = getattr(module, name.upper(), [])
        about[name] = getattr(module, name)(source) if hasattr(module, name) else fixed
    return about


def secret_key() -> bytes:
    """Return this project's key for pseudonyms; made once, and never part of the results."""
    path = Path(".snakemake", "pseudonyms.key")
    if not path.is_file():
        with write_whole(path, is_shared=True) as temporary:
            temporary.touch(0o600)
            temporary.write_bytes(secrets.token_bytes(32))
    return path.read_bytes()


def main(argv=None):
    """List the samples, choose the voxel size if it isn't given, write the list."""
    writes = "samples=listed_samples dropped=dropped_samples names"
    flags = "tables?+ spacing-mm? max-megavoxels? threads=1"
    parser = make_parser(__doc__, flags, writes=writes, outputs="about")
    parser.add_argument("--source", required=True, type=json.loads)
    args = parser.parse_args(argv)
    source = {**DATA_SETS.keys(args.source["kind"]), **args.source}
    rows = list_rows(source, args.tables)
    names = hide_names(rows, secret_key()) if rows[0].get("is_private") else []
    spacing_mm, why = args.spacing_mm, "set in the configuration"
    options = {"is_measured": not spacing_mm, "threads": args.threads}
    kept, sizes, dropped = sort_out(rows, source, **options)
    reasons = [row["reason"] for row in dropped]
    log_counts("samples", came_in=len(rows), dropped=reasons, went_out=len(kept))
    if not kept:
        raise InputError(
            f"no sample is left of {len(rows)} ({dropped[0]['reason']}: {dropped[0]['detail']})",
            "at least one sample that can be used",
            "correct the source",
        )
    if not spacing_mm:
        is_seen_whole = all(row.get("num_masks") == 0 for row in kept)
        spacing_mm, why = choose_spacing(sizes, args.max_megavoxels, is_seen_whole=is_seen_whole)
    about = describe(source, spacing_mm, why)
    write_rows(kept, args.out_samples, provenance(__file__, args))
    args.write(__file__, dropped=dropped, names=names)
    write_text(args.out_about, json.dumps(about, indent=1) + "\n")


if __name__ == "__main__":
    run_command(main)
