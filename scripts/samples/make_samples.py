r"""Make one shard's samples: cubes around nodules, or whole images, with the readers' masks.

Example, after those of simulate_images.py and check_images.py:
    python scripts/samples/make_samples.py \
        --assignment results/plan_shards/shard00.parquet \
        --description results/list_samples/description.json \
        --slices out/checked_slices.parquet \
        --issues out/issues.csv \
        --out-shard out/shard.h5 \
        --out-samples out/samples.csv \
        --out-structure-agreement out/structure_agreement.csv \
        --out-dropped out/dropped.csv
"""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from quorum.core.command_line import run_step

from quorum.config.samples import SamplesConfig
from quorum.core.errors import Dropped, DropReason
from quorum.core.files import atomic_file
from quorum.core.logs import log_counts, progress
from quorum.core.provenance import record_plugin, step
from quorum.core.store import ResultStore
from quorum.core.tables import Row, read_table, write_table
from quorum.data.samples.context import ReadContext
from quorum.data.samples.cubes import CubeMaker
from quorum.data.samples.description import DataSetDescription, read_description
from quorum.data.samples.fields import has_target
from quorum.data.samples.listing import read_listing
from quorum.data.samples.maker import SampleMaker
from quorum.data.samples.pseudonyms import dropped_row
from quorum.data.samples.sample import ListedSample, listed_id
from quorum.data.samples.saved_shards import (
    key_file,
    local_key,
    recorded_settings,
    restore_shard,
    restore_without_images,
    save_shard,
    shard_key,
)
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.source import SourceConfig
from quorum.data.samples.whole_images import BoxMaker, InstanceMaker, PairMaker, WholeImageMaker
from quorum.images.scans import ScanIndex
from quorum.images.settings import ImageChecksConfig


@step
def make_samples(
    *,
    assignment: Path,
    description: Path,
    slices: Path | None = None,
    issues: Path | None = None,
    folder: Path | None = None,
    sources: Sequence[Path] = (),
    root: Path | None = None,
    out_shard: Path,
    out_samples: Path,
    out_structure_agreement: Path,
    out_dropped: Path,
    out_pairs: Path | None = None,
    config: SamplesConfig,
    saved_shards: Path | None = None,
) -> None:
    """Make one shard's samples: cubes around nodules, or whole images, with the readers' masks.

    With `shape_vox`, `CubeMaker` resamples each nodule and its readers' masks, and cuts a cube.
    Otherwise, `WholeImageMaker` resamples whole images. Memory holds one image.

    Args:
        assignment: Table `listed_samples` with the shard's samples.
        description: The JSON file of list_samples, with the data set and the voxel size.
        slices: Table `series_slices`, if the data set has DICOM series that were checked.
        issues: Table `issues` of that check.
        folder: The shard's downloaded or simulated files.
        sources: Other folders that the data set reads, and that its list has no digest of.
        root: The folder that the paths in `slices` are relative to.
        out_shard: HDF5 file to write; see docs/explanations/stored-formats.md#the-format-of-shards.
        out_samples: Table `samples` to write, one row per sample in the shard.
        out_structure_agreement: Table `structure_agreement` to write, one row per whole image
            and structure.
        out_dropped: Table `dropped_samples` to write.
        out_pairs: Table `reader_pairs` to write: the readers of whole images, on their own grids.
        config: The size of cubes.
        saved_shards: The store's folder of shards. One with the same samples, settings and code is
            restored, unless the job is forced.

    Raises:
        InputError: If a sample doesn't fit the data set's description.
    """
    data_set = read_description(description)
    record_plugin(type(data_set.source).__module__)
    outputs = [out_samples, out_structure_agreement, out_dropped, out_shard]
    outputs += [out_pairs] if out_pairs else []
    is_downloaded = data_set.source.series_rule == "download_images"
    if store := saved_shards and ResultStore(saved_shards):
        key_file(out_shard).unlink(missing_ok=True)
        if restore_without_images(folder, [*outputs, key_file(out_shard)]):
            return
        checks = recorded_settings(ImageChecksConfig, issues) if issues else ImageChecksConfig()
        key = shard_key(assignment, data_set.source, data_set.spacing_mm, checks, config)
        if not is_downloaded:
            key = local_key(key, data_set, [folder, *sources] if folder else sources, slices)
        if restore_shard(store, key, out_shard, outputs, slices):
            return

    listed = read_listing(assignment)
    if any(sample.is_listed_later for sample in listed):
        data_set = data_set.model_copy(update={"source": data_set.source.replace(root=str(folder))})
        listed = _list_downloaded(listed, data_set.source)

    shape_vox = data_set.shape_vox or config.fixed_shape_vox
    grid = config.replace(spacing_mm=data_set.spacing_mm, shape_vox=shape_vox)
    context = ReadContext(_index_scans(slices, issues, root), grid)
    maker = CubeMaker(data_set, context) if shape_vox else _whole_image_maker(data_set, context)

    with atomic_file(out_shard) as temporary:
        with ShardWriter(
            temporary,
            spacing_mm=data_set.spacing_mm,
            shape_vox=shape_vox,
            structures=maker.structures,
            legend=data_set.legend,
            fields=maker.fields,
            attributes=data_set.shard_attributes(),
        ) as shard:
            dropped_rows = _fill_shard(shard, maker, listed, data_set.source)
        write_table(maker.sample_rows, out_samples, "samples")
        write_table(maker.agreement_rows, out_structure_agreement, "structure_agreement")
        write_table(dropped_rows, out_dropped, "dropped_samples")
        if out_pairs:
            write_table(maker.pair_rows, out_pairs, "reader_pairs")
    if store:
        save_shard(store, key, out_shard, is_downloaded=is_downloaded)

    reasons = [str(row["reason"]) for row in dropped_rows]
    log_counts("samples", came_in=len(listed), dropped=reasons, went_out=len(maker.sample_rows))


def _whole_image_maker(data_set: DataSetDescription, context: ReadContext) -> WholeImageMaker:
    if has_target(data_set.fields):
        return PairMaker(data_set, context)
    match data_set.legend.object_kind:
        case "instances":
            return InstanceMaker(data_set, context)
        case "boxes":
            return BoxMaker(data_set, context)
        case None:
            return WholeImageMaker(data_set, context)


def _fill_shard(
    shard: ShardWriter, maker: SampleMaker, listed: Sequence[ListedSample], source: SourceConfig
) -> list[Row]:
    """Add the usable samples to a shard; return the others' rows of the table `dropped_samples`."""
    dropped_rows = []
    # Samples of the same series follow each other, so that a data set reads it only once.
    for entry in progress(sorted(listed, key=lambda entry: entry.series_uids), "samples"):
        try:
            if entry.dropped:
                raise Dropped(*entry.dropped)
            maker.add(entry, shard)
        except Dropped as dropped:
            dropped_rows.append(dropped_row(entry, dropped, source))
    return dropped_rows


def _index_scans(slices: Path | None, issues: Path | None, root: Path | None) -> ScanIndex:
    if not (slices and issues):
        return ScanIndex()
    return ScanIndex(read_table(slices, "series_slices"), read_table(issues, "issues"), root or "")


def _list_downloaded(indexed: Sequence[ListedSample], source: SourceConfig) -> list[ListedSample]:
    """List the downloaded files, and return the samples in them that replace those of `indexed`.

    `indexed` was listed from a public index, before any file was there. One of its entries can
    become several samples, such as the nodules of a scan. One without files is marked as dropped.
    """
    indexed_ids = {sample.sample_id for sample in indexed}
    downloaded = defaultdict(list)
    for sample in source.list_shard():
        downloaded[listed_id(sample.sample_id, indexed_ids)].append(sample)

    not_there = DropReason(
        "no image",
        "the public index lists this case, but the files that were downloaded for it contain no "
        "matching image",
    )
    samples = []
    for sample in indexed:
        samples += downloaded[sample.sample_id] or [replace(sample, dropped=not_there)]
    return samples


if __name__ == "__main__":
    run_step(make_samples)
