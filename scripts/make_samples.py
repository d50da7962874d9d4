"""Make the samples of one shard, whatever the data set: an image each, with its readers' masks.

Reads
    --folder  the shard's downloaded files, if they could not be listed before
Writes
    --out-shard  HDF5, schema quorum-shard (workflow/schemas/shard.md)
Method
    Samples of the same images follow each other, and each image is read once. Memory holds one.
    With --shape-vox, samples are cut out around their places (nodules); otherwise whole images are
    resampled to the common voxel size, like their masks, by structure and reader.
Source
    Resampling of whole images: Isensee 2021, nnU-Net, doi 10.1038/s41592-020-01008-z.
"""

import json
from pathlib import Path

import numpy as np

from quorum.core.command import make_parser, provenance, run_command
from quorum.core.errors import Dropped
from quorum.core.files import write_whole
from quorum.core.logs import log_counts, progress
from quorum.core.plugs import DATA_SETS
from quorum.core.table_schemas import column_names
from quorum.images.scans import ScanIndex
from quorum.samples import grid
from quorum.samples.agreement import reader_agreement
from quorum.samples.listing import dropped_row, read_rows
from quorum.samples.sample import Field
from quorum.samples.shard_writer import ShardWriter
from quorum.samples.shards import PIXEL


def listed_now(rows: list, source: dict) -> list:
    """Return the rows of samples that can only be listed once their files are downloaded."""
    module = DATA_SETS.load(source["kind"])
    found = {row["sample_id"]: row for row in module.list_samples(source).to_dict("records")}
    lost = ("no image", "the downloaded files have no such sample")
    return [row | found.get(row["sample_id"], {"dropped": lost}) for row in rows]


def write_shard(writer, rows: list, *, source: dict, images: ScanIndex, structures: list) -> dict:
    """Write the samples as they are made; return the rows of the other tables by name."""
    module, tables = DATA_SETS.load(source["kind"]), {"samples": [], "outlines": [], "dropped": []}
    # ASSUME: neighbours in the list share their images; sorting keeps the order of the others.
    for row in progress(sorted(rows, key=lambda row: row["images"]), "samples"):
        try:
            if row.get("dropped"):
                raise Dropped(*row["dropped"])
            own = module.read_sample(source, row, images)
            if not own.image.min() < own.image.max():  # nan is neither
                raise Dropped("empty image", "all of its values are equal, or not numbers")
        except Dropped as dropped:
            tables["dropped"].append(dropped_row(row, dropped, source.get("root")))
            continue
        own.sample_id, own.patient_id = row["sample_id"], row["patient_id"]
        if own.shape_vox[0] == 1 and set(own.spacing_mm) == {1.0}:
            writer.file.attrs["length_unit"] = PIXEL  # of a photograph
        sample = own
        if "shape_vox" not in source["grid"]:
            sample = grid.to_grid(own, writer.spacing_mm, writer.fields.values())
            sample.labels["places"] = grid.marked_places(sample.readers)
        writer.add(sample)
        tables["samples"].append(describe(sample, row))
        tables["outlines"] += describe_outlines(own, structures)
    return tables


def describe(sample, row: dict) -> dict:
    """Return a sample's row of the table samples."""
    values = {**row, **sample.labels, **vars(sample)}
    about = {f"about_{key}": value for key, value in row.get("about", {}).items()}
    window = list(grid.intensity_window(sample))
    own = {name: values.get(name) for name in column_names("samples") if "*" not in name}
    return {**own, **about, "size_vox": list(sample.shape_vox), "window": window}


def describe_outlines(sample, structures: list) -> list:
    """Return a sample's rows of the table outlines, on the image's original grid."""
    ids = {name: getattr(sample, name) for name in ("sample_id", "patient_id", "num_readers")}
    voxel_mm3 = float(np.prod(sample.spacing_mm))
    return [
        {**ids, "structure": name, **reader_agreement(mask, sample.reader_bits, voxel_mm3)}
        for name, mask in zip(
            structures, sample.readers if sample.num_readers else (), strict=False
        )
    ]


def main(argv=None):
    """Read the plan, make each sample, write the shard and its tables."""
    reads = "plan=listed_samples about slices=series_slices? findings?"
    writes = "samples outlines dropped=dropped_samples"
    flags = "folder? root= shape-vox? staple-padding-vox=8"
    parser = make_parser(__doc__, flags, reads=reads, writes=writes, outputs="shard")
    args = parser.parse_args(argv)
    rows = read_rows(args.plan)
    about = json.loads(Path(args.about).read_text(encoding="utf-8"))
    options = {"spacing_mm": about["spacing_mm"]}
    options |= {"shape_vox": args.shape_vox} if args.shape_vox else {}
    source = {**about["source"], "grid": {**options, "staple_padding_vox": args.staple_padding_vox}}
    if any(row.get("is_listed_later") for row in rows):
        source["root"] = args.folder
        rows = listed_now(rows, source)
    module, structures = DATA_SETS.load(source["kind"]), about["structures"]
    if not args.shape_vox:
        structures = structures or ["outline"]
    attributes = {**options, "made_by": provenance(__file__, args)}
    attributes |= {"structures": structures} if structures else {}
    attributes |= module.attributes(source) if hasattr(module, "attributes") else {}
    # A data set without DICOM files has no checked series.
    images = ScanIndex(*args.read("slices", "findings"), args.root) if args.slices else ScanIndex()
    shared = {"source": source, "images": images, "structures": structures}
    fields = [Field(name, dtype, tuple(shape) if isinstance(shape, list) else shape, *words)
              for name, dtype, shape, *words in about["fields"]]  # fmt: skip
    # Whole images also have places to crop around.
    fields = fields if args.shape_vox else [grid.PLACES, *fields]
    with write_whole(args.out_shard) as temporary:
        with ShardWriter(temporary, attributes, fields) as writer:
            tables = write_shard(writer, rows, **shared)
        args.write(__file__, **tables)
    reasons = [row["reason"] for row in tables["dropped"]]
    log_counts("samples", came_in=len(rows), dropped=reasons, went_out=len(tables["samples"]))


if __name__ == "__main__":
    run_command(main)
