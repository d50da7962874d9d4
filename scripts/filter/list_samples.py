r"""List the samples of any data set, with all that is needed to make them.

Example:
    python scripts/filter/list_samples.py \
        --source '{"kind": "folder", "root": "my_folder"}' \
        --out-samples out/samples.parquet \
        --out-dropped out/dropped.csv \
        --out-description out/description.json \
        --out-names out/names.csv
"""

from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Annotated

from quorum.core.command_line import json_flag, run_step

import pandas as pd

from quorum.cases.case import FolderCase
from quorum.cases.data_set import StatedDataSet
from quorum.cases.statement_file import write_statement
from quorum.config.samples import SamplesConfig
from quorum.core.content_digests import DigestCache
from quorum.core.errors import Dropped, InputError
from quorum.core.files import private_files, sha256_text, write_text
from quorum.core.logs import log_counts, progress
from quorum.core.provenance import step
from quorum.core.pseudonyms import as_private_as
from quorum.core.stand_ins import has_identifiers
from quorum.core.tables import Row, write_table
from quorum.data.datasets.folder import CaseSource, FolderSource
from quorum.data.samples.description import describe_data_set, write_description
from quorum.data.samples.expected_size import DataSetSize
from quorum.data.samples.fields import has_target
from quorum.data.samples.listing import write_listing
from quorum.data.samples.measuring import measure_listed
from quorum.data.samples.project_key import PROJECT_KEY_FILE, project_pseudonyms
from quorum.data.samples.pseudonyms import dropped_row, pseudonymize, write_names
from quorum.data.samples.sample import ImageSize, ListedSample
from quorum.data.samples.source import DATASETS, INDEX_TABLE, SourceConfig
from quorum.images.exclusions import no_samples_error
from quorum.learning.planning.resolution import Resolution, plan_resolution
from quorum.names.findings import split_findings

_MAX_NAMED = 3


@step
def list_samples(
    *,
    tables: Sequence[Path] = (),
    out_samples: Path,
    out_dropped: Path,
    out_description: Path,
    out_names: Path,
    out_summary: Path | None = None,
    out_statement: Path | None = None,
    out_review: Path | None = None,
    out_data_size: Path | None = None,
    source: Annotated[SourceConfig, json_flag(DATASETS.parse)],
    config: SamplesConfig,
    budget: float | None = None,
    has_linear_probe: bool = False,
    threads: int = 1,
) -> None:
    """List the samples of any data set, with all that is needed to make them.

    After this step, all data sets look alike. Unless it is set, the voxel size is chosen from
    the images' headers and some of their masks; see `quorum.learning.planning.resolution`.
    Likewise, the size of a folder's cubes is chosen from its lesions.

    The patients of your own DICOM files have pseudonyms from here on, and those of your other files
    in the report. Each sample gets a digest of its files, so that a corrected mask changes the
    list, and its shard is made again.

    Args:
        tables: The data set's `listing_tables` in their order, then a public collection's index.
        out_samples: Table `listed_samples` to write, one row per usable sample.
        out_dropped: Table `dropped_samples` to write.
        out_description: JSON to write: the source, its structures and fields, and the voxel size.
        out_names: Table `names` to write, which says whose each pseudonym is.
        out_summary: YAML to write: how your own files were understood.
        out_statement: JSON to write: each case of your own folder, with its files and grid.
        out_review: Table `reviewed_labels` to write: your corrections and decisions.
        out_data_size: JSON to write: the data set's size, from which later jobs' requests follow.
        source: The configuration's block `source`.
        config: The samples' voxel size.
        budget: The study's `train_model.budget`, which limits the resolution that is chosen.
        has_linear_probe: Whether an experiment is a linear probe, which affords finer images.
        threads: Number of files to read at a time.

    Raises:
        InputError: If the data set's ids aren't unique, or none of its samples can be used.
    """
    table_names = list(source.listing_tables)
    if source.downloaded_collection:
        table_names.append(INDEX_TABLE)
    source.prepare_listing(threads)
    listed = source.list_samples(dict(zip(table_names, tables, strict=True)))
    _require_unique_ids(listed, source)
    name_rows: list[Row] = []
    if any(sample.is_private for sample in listed):
        listed, name_rows = pseudonymize(listed, project_pseudonyms())

    drops = {sample.sample_id: Dropped(*sample.dropped) for sample in listed if sample.dropped}
    sizes: dict[str, ImageSize] = {}
    if config.spacing_mm is None:
        # The voxel size is chosen from the images' sizes. These drops include those above.
        sizes, drops = _measure_all(listed, source, threads)
    elif isinstance(source, CaseSource) and not source.downloaded_collection:
        # Only the jobs' memory follows from these.
        sizes, _ = _measure_all(listed, source, threads)
    usable = [sample for sample in listed if sample.sample_id not in drops]
    dropped_rows = [
        dropped_row(sample, drops[sample.sample_id], source)
        for sample in listed
        if sample.sample_id in drops
    ]
    reasons = [drop.reason for drop in drops.values()]
    log_counts("samples", came_in=len(listed), dropped=reasons, went_out=len(usable))
    if not usable:
        raise no_samples_error(pd.DataFrame(dropped_rows))

    if config.spacing_mm is None or has_target(source.sample_fields()):
        resolution = plan_resolution(
            source, usable, sizes, budget, has_linear_probe=has_linear_probe
        )
    else:
        resolution = Resolution(config.spacing_mm, "set in the configuration")
    description = describe_data_set(source, *resolution)
    if isinstance(source, FolderSource) and source.cubes:
        description = description.replace(shape_vox=source.cube_shape_vox(usable, config))

    usable = _with_files_digests(usable, source, threads)
    with as_private_as(PROJECT_KEY_FILE, out_samples, out_names) if name_rows else nullcontext():
        write_listing(usable, out_samples)
        if name_rows or not source.has_private_names:
            write_table(name_rows, out_names, "names")
        else:
            write_names({sample.sample_id: sample.patient_id for sample in listed}, out_names)
    write_table(dropped_rows, out_dropped, "dropped_samples")
    write_description(description, out_description)
    if out_data_size:
        classes = {name for sample in usable for name in split_findings(sample.category or "")}
        size = DataSetSize.of(sizes.values(), description, len(classes))
        write_text(out_data_size, size.model_dump_json(indent=1))
    if out_statement:
        with as_private_as(PROJECT_KEY_FILE, out_statement) if name_rows else nullcontext():
            write_statement(_statement_of(source), out_statement)
    if out_review:
        write_table(_review_rows(_statement_of(source), listed), out_review, "reviewed_labels")
    if out_summary:
        summary = source.summary()
        with private_files() if has_identifiers(summary) else nullcontext():
            write_text(out_summary, summary)


def _statement_of(source: SourceConfig) -> StatedDataSet:
    """Return a folder's cases. Any other data set states its samples in its own class."""
    return source.data_set if isinstance(source, FolderSource) else StatedDataSet(Path(), ())


def _review_rows(data_set: StatedDataSet, listed: Sequence[ListedSample]) -> list[Row]:
    """Return the table `reviewed_labels`. A scan is named by the first of its cubes."""
    if not data_set.review:
        return []
    sample_of = {each.recipe_as(FolderCase).name: each.sample_id for each in reversed(listed)}
    has_readers = len(data_set.legend.readers) > 1
    return [
        {
            "case": sample_of[each.case],
            "reader": each.reader if each.reader and has_readers else None,
            "state": each.state,
            "knows_mask": each.knows_mask,
        }
        for each in data_set.review
    ]


def _require_unique_ids(listed: Sequence[ListedSample], source: SourceConfig) -> None:
    """Raise an InputError unless there are samples, each with a unique id and a patient id."""
    num_without_id = sum(not (sample.sample_id and sample.patient_id) for sample in listed)
    counts = Counter(sample.sample_id for sample in listed)
    duplicated = [sample_id for sample_id, count in counts.items() if count > 1]
    if not listed or num_without_id or duplicated:
        raise InputError(
            f"the data set {source.kind} has no samples (images or lesions), or their IDs are "
            f"wrong: it lists {len(listed)} samples, {num_without_id} of them without an id, and "
            f"{len(duplicated)} duplicated ids {duplicated[:_MAX_NAMED]}",
            "at least one sample, each with a unique id and a patient id",
            "check the settings under `source` in your config file; if you wrote this data set's "
            "Python class, correct what its method list_samples returns",
        )


def _with_files_digests(
    listed: Sequence[ListedSample], source: SourceConfig, threads: int
) -> list[ListedSample]:
    """Return the samples, each with its `files_digest` and `image_digest`, if it has files."""
    folder_digest = source.root_digest()
    cache = DigestCache(source.root_folder or source.kind)

    def joint_digest(paths: Sequence[Path]) -> str | None:
        return sha256_text(" ".join(map(cache.digest, paths))) if paths else None

    def with_digest(sample: ListedSample) -> ListedSample:
        return replace(
            sample,
            files_digest=joint_digest(source.editable_files(sample)) or folder_digest,
            image_digest=joint_digest(source.image_files(sample)),
        )

    with cache, ThreadPoolExecutor(threads) as pool:
        return list(progress(pool.map(with_digest, listed), "digests", len(listed)))


def _measure_all(
    listed: Sequence[ListedSample], source: SourceConfig, threads: int
) -> tuple[dict[str, ImageSize], dict[str, Dropped]]:
    """Return the sizes of the usable images, and why the others are dropped, by their ids."""

    def measure(sample: ListedSample) -> ImageSize | Dropped:
        try:
            return measure_listed(source, sample)
        except Dropped as dropped:
            return dropped

    sizes = {}
    drops = {}
    with ThreadPoolExecutor(threads) as pool:
        outcomes = progress(pool.map(measure, listed), "headers", len(listed))
        for sample, outcome in zip(listed, outcomes, strict=True):
            if isinstance(outcome, Dropped):
                drops[sample.sample_id] = outcome
            else:
                sizes[sample.sample_id] = outcome
    return sizes, drops


if __name__ == "__main__":
    run_step(list_samples)
