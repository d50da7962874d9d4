"""The steps from a data set to its samples, as the rules run them, for tests of what comes later.

assignment = write_assignment(folder / "shard00.parquet", nodules, contours)
cubes = make_cubes(folder, assignment, issues=..., slices=...)   # a shard of these nodules
samples, folder = make_data_set(folder, kind="digits")             # any data set
samples = make_single_shard(folder, kind="digits")                 # the same, without the checks
"""

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

import pandas as pd

from quorum.config.cohort import SplitConfig
from quorum.config.samples import SamplesConfig, ShardsConfig
from quorum.core.tables import read_table, read_tables, write_table
from quorum.data.datasets.lidc.nodules import list_nodules
from quorum.data.samples.context import ReadContext
from quorum.data.samples.cubes import cut_cube
from quorum.data.samples.description import describe_data_set, write_description
from quorum.data.samples.listing import write_listing
from quorum.data.samples.sample import ListedSample, Sample
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.samples.source import DATASETS, SourceConfig
from quorum.images.contours import contours_by_annotation
from scripts.filter.list_samples import list_samples
from scripts.filter.plan_shards import plan_shards, shard_name
from scripts.samples.check_samples import check_samples
from scripts.samples.make_samples import make_samples
from scripts.train.split_patients import split_patients

CHECKED_TABLES = ("checks", "volumes", "samples", "structure_agreement", "dropped", "grid")


def write_assignment(path: Path, nodules: pd.DataFrame, contours: Path | None = None) -> Path:
    """Write a shard's list of samples, as plan_shards would, and return its path.

    Args:
        path: The Parquet file to write.
        nodules: The shard's rows of the table `nodules`.
        contours: The table `contours`; without it, the nodules have none.
    """
    # Through a file, so that the columns have the types of a run.
    nodules_path = path.with_suffix(".nodules.csv")
    write_table(nodules, nodules_path, "nodules")
    nodules = read_table(nodules_path, "nodules")

    contours_of = defaultdict(list)
    if contours:
        annotation_ids = {name for ids in nodules["annotation_ids"] for name in ids}
        contours_of |= contours_by_annotation(read_table(contours, "contours"), annotation_ids)
    write_listing(list_nodules(nodules, contours_of) if len(nodules) else [], path)
    return path


def write_source_description(path: Path, source: dict[str, object]) -> Path:
    """Write the description of a data set, given its block `source`; return its path."""
    write_description(describe_data_set(DATASETS.parse(source), (1, 1, 1), "for a test"), path)
    return path


def shard_outputs(folder: Path, name: str = "shard00") -> dict[str, Path]:
    """Return the outputs of make_samples, by its parameters."""
    return {
        "out_shard": folder / f"{name}.h5",
        "out_samples": folder / f"{name}.samples.csv",
        "out_structure_agreement": folder / f"{name}.structure_agreement.csv",
        "out_dropped": folder / f"{name}.dropped.csv",
    }


def make_cubes(
    folder: Path,
    assignment: Path,
    *,
    kind: str = "local",
    **files: Path | None,
) -> SampleSet:
    """Make one shard of nodules in a folder, and open it. `files` are passed to make_samples."""
    files = shard_outputs(folder) | files
    make_samples(
        assignment=assignment,
        description=write_source_description(folder / "description.json", {"kind": kind}),
        config=SamplesConfig(shape_vox=(40, 80, 80)),
        **files,
    )
    return open_shards(files["out_shard"])


def cube_of(source: SourceConfig, listed: ListedSample, grid: SamplesConfig) -> Sample:
    """Return the cube of a data set that needs no checked series, without writing it."""
    return cut_cube(listed, source.read_lesion(listed, ReadContext(grid=grid)), grid)


def list_data_set(
    folder: Path, spacing_mm: Sequence[float] | None = None, **source: object
) -> None:
    """Run list_samples on a data set of whole images; the arguments are as for `make_data_set`."""
    if source.get("root"):
        source["root"] = str(source["root"])
    list_samples(
        out_samples=folder / "listed.parquet",
        out_dropped=folder / "left_out.csv",
        out_description=folder / "description.json",
        out_names=folder / "names.csv",
        out_statement=folder / "statement.json",
        out_review=folder / "review.csv",
        source=DATASETS.parse(source),
        config=SamplesConfig(spacing_mm=spacing_mm, shape_vox=None),
    )


def make_single_shard(
    folder: Path, spacing_mm: Sequence[float] | None = None, **source: object
) -> SampleSet:
    """List a data set of whole images, and make all its samples as one shard, without checks.

    The arguments are as for `make_data_set`. The shard and its tables are at `shard_outputs`.
    """
    list_data_set(folder, spacing_mm, **source)
    outputs = shard_outputs(folder)
    make_samples(
        assignment=folder / "listed.parquet",
        description=folder / "description.json",
        config=SamplesConfig(spacing_mm=spacing_mm, shape_vox=None),
        **outputs,
    )
    return open_shards(outputs["out_shard"])


def read_dropped(folder: Path) -> pd.DataFrame:
    """Return the samples that `make_single_shard` has dropped, from the list or from the shard."""
    paths = [folder / "left_out.csv", shard_outputs(folder)["out_dropped"]]
    return read_tables(paths, "dropped_samples")


def make_data_set(
    folder: Path,
    num_shards: int = 1,
    spacing_mm: Sequence[float] | None = None,
    split_table: Path | None = None,
    **source: object,
) -> tuple[SampleSet, Path]:
    """Run the steps from list_samples to check_samples on a data set of whole images.

    Args:
        folder: For all outputs. The tables are `<name>.csv`, for the names in `CHECKED_TABLES`.
        num_shards: The number of shards.
        spacing_mm: The samples' voxel size (z, y, x); by default it is chosen from the images.
        split_table: The table `splits`, for the checks.
        **source: The block `source`, such as `kind="folder", root=path`.

    Returns:
        The samples, and `folder`.
    """
    list_data_set(folder, spacing_mm, **source)
    config = SamplesConfig(spacing_mm=spacing_mm, shape_vox=None)
    listed = folder / "listed.parquet"
    description = folder / "description.json"

    assignments = [folder / f"{shard_name(number)}.parquet" for number in range(num_shards)]
    plan_shards(
        samples=listed,
        out_shards=assignments,
        out_summary=folder / "shards.csv",
        config=ShardsConfig(num_shards=num_shards),
    )
    outputs = [shard_outputs(folder, assignment.stem) for assignment in assignments]
    for assignment, paths in zip(assignments, outputs, strict=True):
        make_samples(assignment=assignment, description=description, config=config, **paths)

    shards = [paths["out_shard"] for paths in outputs]
    check_samples(
        listed=listed,
        left_out=folder / "left_out.csv",
        description=description,
        statement=folder / "statement.json",
        splits=split_table,
        shards=shards,
        samples=[paths["out_samples"] for paths in outputs],
        structure_agreement=[paths["out_structure_agreement"] for paths in outputs],
        dropped=[paths["out_dropped"] for paths in outputs],
        **{f"out_{name}": folder / f"{name}.csv" for name in CHECKED_TABLES},
        out_fingerprint=folder / "fingerprint.yaml",
        out_duplicates=folder / "duplicates.csv",
    )
    return open_shards(shards), folder


def split(folder: Path, num_folds: int = 3, test_fraction: float = 0, **settings) -> pd.Series:
    """Split the data set that is listed in a folder, and return each patient's part."""
    splits = folder / "splits.csv"
    config = SplitConfig(num_folds=num_folds, test_fraction=test_fraction, **settings)
    split_patients(samples=folder / "listed.parquet", out_splits=splits, config=config)
    return read_table(splits, "splits").set_index("patient_id")["part"]
