"""The step of the rule make_samples."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, field, replace
from functools import partial
from pathlib import Path

from quorum.agreement.consensus import reader_indices
from quorum.agreement.measures import STORED_MEASURES
from quorum.agreement.measuring import measure_pair, only_dice, pair_rows
from quorum.agreement.rules import ScoringRules
from quorum.agreement.scoring import score_case
from quorum.agreement.structure import StructureMasks
from quorum.config.samples import SamplesConfig
from quorum.core.errors import Dropped, DropReason
from quorum.core.files import atomic_file
from quorum.core.logs import log_counts, progress
from quorum.core.provenance import record_plugin, step
from quorum.core.tables import Row, read_table, write_table
from quorum.data.samples.context import ReadContext
from quorum.data.samples.description import read_description
from quorum.data.samples.grid import (
    FOREGROUND_LOCATIONS,
    foreground_locations,
    intensity_window,
    lesion_window,
    reorient,
    structure_window,
    to_grid,
    with_cores,
)
from quorum.data.samples.listing import read_listing
from quorum.data.samples.pseudonyms import dropped_row
from quorum.data.samples.round_trip import count_lost_objects, measure_round_trip
from quorum.data.samples.sample import ListedSample, Sample, listed_id
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import MM, PIXEL, LengthUnit
from quorum.data.samples.source import SourceConfig
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.legend import UNNAMED_STRUCTURE, Legend
from quorum.images.orientation import find_orientation
from quorum.images.sample_grid import nominal_geometry
from quorum.images.scans import ScanIndex


@step
def make_samples(
    *,
    assignment: Path,
    description: Path,
    slices: Path | None = None,
    issues: Path | None = None,
    folder: Path | None = None,
    root: Path | None = None,
    out_shard: Path,
    out_samples: Path,
    out_structure_agreement: Path,
    out_dropped: Path,
    out_pairs: Path | None = None,
    config: SamplesConfig,
) -> None:
    """Make the samples of one shard, whatever the data set: an image each, with its readers' masks.

    With `shape_vox`, the data set cuts samples out around positions, such as nodules. Otherwise
    whole images are reoriented, with thick slices in their own plane. They are resampled to the
    common voxel size, and so is each reader's mask of each structure, as in nnU-Net (Isensee 2021,
    doi 10.1038/s41592-020-01008-z). The original masks are kept too, for scoring. Memory holds one
    image.

    Args:
        assignment: Table `listed_samples` with the shard's samples.
        description: The JSON file of list_samples, with the data set and the voxel size.
        slices: Table `series_slices`, if the data set has DICOM series that were checked.
        issues: Table `issues` of that check.
        folder: The shard's downloaded files.
        root: The folder that the paths in `slices` are relative to.
        out_shard: HDF5 file to write; see docs/explanations/shards.md.
        out_samples: Table `samples` to write, one row per sample in the shard.
        out_structure_agreement: Table `structure_agreement` to write, one row per whole image
            and structure.
        out_dropped: Table `dropped_samples` to write.
        out_pairs: Table `reader_pairs` to write: the readers of whole images, on their own grids.
        config: The size of samples that are cut out.

    Raises:
        InputError: If a sample doesn't fit the data set's description.
    """
    data_set = read_description(description)
    source = data_set.source
    record_plugin(type(source).__module__)
    listed = read_listing(assignment)
    if any(sample.is_listed_later for sample in listed):
        source = source.replace(root=str(folder))
        listed = _list_downloaded(listed, source)

    shape_vox = data_set.shape_vox or config.fixed_shape_vox
    images = ScanIndex()
    if slices and issues:
        checked_slices = read_table(slices, "series_slices")
        images = ScanIndex(checked_slices, read_table(issues, "issues"), root or "")
    context = ReadContext(
        images, config.replace(spacing_mm=data_set.spacing_mm, shape_vox=shape_vox)
    )

    structures = data_set.structures
    fields = data_set.fields
    are_whole_images = shape_vox is None
    if are_whole_images:
        structures = structures or (UNNAMED_STRUCTURE,)
        fields = (FOREGROUND_LOCATIONS, *fields)

    with atomic_file(out_shard) as temporary:
        with ShardWriter(
            temporary,
            spacing_mm=data_set.spacing_mm,
            shape_vox=shape_vox,
            structures=structures,
            legend=data_set.legend,
            fields=fields,
            attributes=source.shard_attributes(context.grid),
        ) as writer:
            tables = _fill_shard(writer, listed, source, context)
        write_table(tables.samples, out_samples, "samples")
        write_table(tables.agreement, out_structure_agreement, "structure_agreement")
        write_table(tables.dropped, out_dropped, "dropped_samples")
        if out_pairs:
            write_table(tables.pairs, out_pairs, "reader_pairs")

    reasons = [str(row["reason"]) for row in tables.dropped]
    log_counts("samples", came_in=len(listed), dropped=reasons, went_out=len(tables.samples))


@dataclass(frozen=True)
class _ShardTables:
    samples: list[Row] = field(default_factory=list)
    agreement: list[Row] = field(default_factory=list)
    pairs: list[Row] = field(default_factory=list)
    dropped: list[Row] = field(default_factory=list)


def _list_downloaded(indexed: Sequence[ListedSample], source: SourceConfig) -> list[ListedSample]:
    """List the downloaded files, and return the samples in them that replace those of `indexed`.

    `indexed` was listed from a public index, before any file was there. One of its entries can
    become several samples, such as the nodules of a scan. One without files is marked as dropped.
    """
    indexed_ids = {sample.sample_id for sample in indexed}
    downloaded = defaultdict(list)
    for sample in source.list_shard():
        downloaded[listed_id(sample.sample_id, indexed_ids)].append(sample)

    not_there = DropReason("no image", "the downloaded files have no such sample")
    samples = []
    for sample in indexed:
        samples += downloaded[sample.sample_id] or [replace(sample, dropped=not_there)]
    return samples


def _fill_shard(
    writer: ShardWriter, listed: Sequence[ListedSample], source: SourceConfig, context: ReadContext
) -> _ShardTables:
    """Read samples and add them to a shard; return the rows of its samples, drops and agreement.

    If the shard has no fixed size, each sample is reoriented and resampled to the shard's spacing.
    """
    tables = _ShardTables()
    # Samples of the same series follow each other, so that a data set reads it only once.
    for entry in progress(sorted(listed, key=lambda entry: entry.series_uids), "samples"):
        try:
            native = _read_sample(entry, source, context)
        except Dropped as dropped:
            tables.dropped.append(dropped_row(entry, dropped, source))
            continue
        if writer.shape_vox is None:
            orientation = find_orientation(native.grid, writer.legend.planes, writer.spacing_mm)
            native = reorient(native, orientation, writer.fields.values())
        is_in_pixels = _is_photograph(native) or writer.legend.has_spacing is False
        if is_in_pixels:
            writer.length_unit = PIXEL
        tables.pairs.extend(_pair_rows(native, writer, PIXEL if is_in_pixels else MM))
        in_files = native if writer.shape_vox is None else None
        if writer.legend.common_size_px:
            native = replace(native, geometry=nominal_geometry(native.grid, writer.legend))
        stored = native
        if writer.shape_vox is None:
            stored = to_grid(native, writer.spacing_mm, writer.fields.values())
            if sparse_masks := stored.sparse_masks:
                with_dots = sparse_masks.with_far_background(stored.spacing_mm)
                stored = replace(stored, ignored=with_dots.is_unlabelled)
            if native.instances:
                stored = with_cores(stored, native, writer.legend)
            locations = foreground_locations(stored.masks)
            stored = replace(stored, labels={FOREGROUND_LOCATIONS.name: locations, **stored.labels})
        masks, grid = writer.add(stored, in_files)
        tables.samples.append(_sample_row(stored, entry, writer))
        tables.agreement.extend(_agreement_rows(native, masks, grid, writer))
    return tables


def _read_sample(listed: ListedSample, source: SourceConfig, context: ReadContext) -> Sample:
    """Read a sample, with the ids that the list gave it; raise Dropped if it can't be used."""
    if listed.dropped:
        raise Dropped(*listed.dropped)
    sample = source.read_sample(listed, context)
    # Written so that nan, which is neither below nor above anything, counts as empty.
    if not sample.image.min() < sample.image.max():
        raise Dropped("empty image", "all of its values are equal, or not numbers")
    # The list may have pseudonyms that the data set doesn't know.
    return replace(sample, sample_id=listed.sample_id, patient_id=listed.patient_id)


def _is_photograph(sample: Sample) -> bool:
    """Return whether a sample is a 2D image with a spacing of 1, which stands for no known size."""
    return sample.shape_vox[0] == 1 and set(sample.spacing_mm) == {1.0}


def _sample_row(sample: Sample, listed: ListedSample, writer: ShardWriter) -> Row:
    is_lesion_cube = writer.shape_vox and writer.legend.lesions
    window = lesion_window(sample) if is_lesion_cube else intensity_window(sample)
    return {
        "sample_id": sample.sample_id,
        "patient_id": sample.patient_id,
        "class": sample.labels.get("class", listed.category),
        "published_part": listed.published_part,
        "site": sample.labels.get("site"),
        "num_readers": sample.num_readers,
        "data_kind": sample.data_kind,
        "size_vox": list(sample.shape_vox),
        "window": list(window),
        "repairs": sample.repairs,
        "lost_channels": ", ".join(sample.lost_channels) or None,
        **{f"covariate_{name}": value for name, value in listed.covariates.items()},
    }


def _agreement_rows(
    sample: Sample, stored: LabelMap, grid: Geometry, writer: ShardWriter
) -> list[Row]:
    """Return the `structure_agreement` rows of a whole image, given its masks in the shard."""
    structures = writer.structures
    if sample.masks is None or sample.num_readers == 0 or not structures:
        return []
    if kind := writer.legend.object_kind:
        round_trips = count_lost_objects(sample, grid, writer.legend)
    else:
        round_trips = measure_round_trip(sample, stored, grid, structures, writer.legend.lesions)
    rows = []
    for number, structure in enumerate(structures):
        readers = writer.legend.first_readings(reader_indices(sample.readers_of(number)))
        if not readers:
            continue
        row: Row = {
            "sample_id": sample.sample_id,
            "patient_id": sample.patient_id,
            "structure": structure,
            "num_readers": len(readers),
            **asdict(round_trips[number]),
            "window": structure_window(sample, number),
        }
        if kind != "boxes":
            compared = _structure_masks(sample, number, writer.legend)
            scored = score_case(
                compared, ScoringRules(), {"readers": only_dice, "others": only_dice}
            )
            row |= compared.volumes("inside")
            row["pairs_dice"] = scored.mean_dice("readers", compared.readers)
            row["others_dice"] = scored.mean_dice("others", compared.readers)
        rows.append(row)
    return rows


def _pair_rows(sample: Sample, writer: ShardWriter, unit: LengthUnit) -> Iterator[Row]:
    """Yield a whole image's rows of the table `reader_pairs`."""
    if sample.masks is None or sample.num_readers < 2 or writer.legend.object_kind == "boxes":
        return
    key: Row = {"case": sample.sample_id, "patient_id": sample.patient_id, "unit": unit}
    # This table has a row for each two readings, also those of one reader.
    legend = replace(writer.legend, repeats={})
    measure = partial(measure_pair, measures=STORED_MEASURES)
    for number, structure in enumerate(writer.structures):
        masks = _structure_masks(sample, number, legend)
        for row in pair_rows(score_case(masks, ScoringRules(), {"readers": measure})):
            yield key | {"structure": structure} | row


def _structure_masks(sample: Sample, structure: int, legend: Legend) -> StructureMasks:
    assert sample.masks is not None
    readings = {
        legend.reader_name(reader): sample.masks.mask(structure, reader)
        for reader in reader_indices(sample.readers_of(structure))
    }
    geometry = Geometry.regular(sample.shape_vox, sample.spacing_mm)
    coverage = None if sample.ignored is None else ~sample.ignored
    return StructureMasks(readings, {}, geometry, legend=legend, coverage=coverage)
