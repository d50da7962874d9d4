"""The step of the command `quorum score benchmark`."""

from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.agreement.fifth_reader.wording import Statement
from quorum.agreement.rules import ScoringRules
from quorum.agreement.scoring import ALL_SCORES, MODEL, score_case
from quorum.agreement.summarizing import (
    separate_absent_structures,
    split_measure,
    summarize_cases,
)
from quorum.core.arrays import Array, BoolArray
from quorum.core.errors import InputError
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import step
from quorum.core.tables import Row, make_table, write_table
from quorum.data.samples.shards import SampleSet
from quorum.data.splits.split import TEST_PART
from quorum.images.geometry import Geometry, flip_array
from quorum.images.image_files import read_image
from quorum.images.mask import Mask
from quorum.images.volume_files import warn_of_conflict
from quorum.metrics.bootstrap import Bootstrap
from quorum.pages.formatting import python_rows
from quorum.results.evaluation.benchmark import (
    LIDC_BENCHMARK,
    Benchmark,
    find_unknown_patients,
    indices_of,
    read_patient_ids,
)
from quorum.results.evaluation.comparison import NO_CLAIM, counted_rows, untruncated
from quorum.results.evaluation.fifth_reader import StructureTest
from quorum.results.evaluation.scores import ScoredSample
from quorum.results.prediction.prediction_files import ENSEMBLE

# NIfTI stores positions in single precision.
_MAX_DEVIATION_MM = 0.01


@step
def score_benchmark(
    *,
    masks: Path,
    trained_on: Path,
    shards: list[Path],
    out_folder: Path,
    benchmark: Path = LIDC_BENCHMARK,
    other_collections: bool = False,
) -> None:
    """Score anybody's masks of the benchmark's test nodules like one more reader.

    The scores are those of score_segmentations, and the endpoints those of judge_fifth_reader. The
    verdict is about these masks: it doesn't know how many seeds or attempts are behind them. There
    is none if the model saw a test patient, if the shards lack a test nodule, or if their images
    aren't whole, real scans.

    Args:
        masks: A folder with `<sample_id>.nii.gz` or `.nii` for each test nodule, on the grid of its
            image; 1 in the nodule, 0 elsewhere.
        trained_on: A CSV whose column patient_id has all patients that the model learned from or
            was tuned on, such as `LIDC-IDRI-0001`, the UIDs of their series, or sample IDs.
        shards: HDF5 files of make_samples, from the study lidc.
        out_folder: The folder to write: the tables `scores`, `benchmark_summary` and
            `benchmark_verdict`.
        benchmark: A file of config/benchmarks.
        other_collections: Confirms that the unknown IDs in `trained_on` aren't patients of
            LIDC-IDRI. Without it, an unknown ID prevents a verdict.

    Raises:
        InputError: If a mask is missing, isn't binary, or has another grid.
    """
    frozen = Benchmark.read(benchmark)
    samples = frozen.open_samples(shards)
    test_nodules = frozen.nodules[frozen.nodules["part"] == TEST_PART]
    indices = indices_of(test_nodules, samples)
    if not indices:
        expected = f"nodules of the benchmark {frozen.name}"
        raise InputError("the shards have no test nodule", expected, "use the study lidc")
    num_absent = len(test_nodules) - len(indices)
    dropped = {"not in the shards": num_absent}
    log_counts("test nodules", came_in=len(test_nodules), dropped=dropped, went_out=len(indices))
    trained_patients = read_patient_ids(trained_on, frozen.nodules)
    num_seen: int | None = len(trained_patients & set(test_nodules["patient_id"]))
    unknown = find_unknown_patients(trained_patients, frozen.nodules)
    if unknown and not other_collections and not num_seen:
        LOG.warning(
            "%d listed patients, such as %s, could be LIDC-IDRI's under other names; "
            "if they aren't, add --other-collections True",
            len(unknown),
            min(unknown),
        )
        num_seen = None

    name = masks.resolve().name
    run: Row = {"experiment": name, "fold": ENSEMBLE, "seed": ENSEMBLE, "part": TEST_PART}
    run |= {"data_kind": samples.data_kind, "benchmark": frozen.name, "num_seen_patients": num_seen}
    scores, votes = _score_masks(masks, samples, indices, frozen.plan.rules(), run)
    summary = [row | run for row in summarize_scores(scores, frozen.plan.bootstrap)]
    obstacle = "; ".join(_obstacles(num_seen, samples.data_kind, num_absent)) or None
    tests = StructureTest.all_of(votes, frozen.plan)
    rows = [row | run for test in tests for row in test.judge(obstacle)[0]]
    verdict = make_table(rows, "benchmark_verdict")
    with atomic_folder(out_folder) as temporary:
        write_table(scores, temporary / "scores.csv", "scores")
        write_table(summary, temporary / "summary.csv", "benchmark_summary")
        write_table(verdict, temporary / "verdict.csv", "benchmark_verdict")
    if rows:
        LOG.info("\n".join(Statement.of(name, python_rows(verdict)).lines()))
    else:
        LOG.info("no verdict: no nodule has two readers")


def summarize_scores(scores: pd.DataFrame, bootstrap: Bootstrap) -> list[Row]:
    """Return each measure's mean over the untruncated nodules, as rows of `benchmark_summary`."""
    scores = separate_absent_structures(counted_rows(untruncated(scores)))
    rows = []
    for row in summarize_cases(scores, bootstrap, bootstrap):
        if row["num_samples"] and row["reference"] in ("others", "readers"):
            side, measure = split_measure(str(row["measure"]))
            rows.append(row | {"measure": measure, "side": side})
    return rows


def _score_masks(
    folder: Path, samples: SampleSet, indices: Sequence[int], rules: ScoringRules, run: Row
) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Return the tables `scores` and `votes` of a folder's masks and the readers'."""
    rows = []
    votes = []
    for index in progress(indices, "masks"):
        mask = _read_entry(_mask_file(folder, samples, index), samples.geometry(index))
        sample = ScoredSample(samples, index)
        scored = score_case(sample.masks(0, {MODEL: Mask.of(mask)}, rules), rules, ALL_SCORES)
        key = run | sample.key(0) | {"offset_mm": 0.0}
        rows += [row | key for row in scored.rows()]
        votes.append(scored.votes().as_row() | key)
    return make_table(rows, "scores"), pd.DataFrame(votes)


def _obstacles(num_seen_patients: int | None, data_kind: str, num_absent: int) -> Iterator[str]:
    if num_seen_patients is None:
        yield "it isn't known which patients the model learned from"
    elif num_seen_patients:
        yield f"the model saw {num_seen_patients} of the test patients"
    if data_kind in NO_CLAIM:
        yield NO_CLAIM[data_kind]
    if num_absent:
        yield f"the shards lack {num_absent} of the test nodules"


def _mask_file(folder: Path, samples: SampleSet, index: int) -> Path:
    plain = folder / f"{samples.sample_id[index]}.nii"
    packed = folder / f"{plain.name}.gz"
    if packed.is_file():
        return packed
    if plain.is_file():
        return plain
    fix = "add it; if the model found nothing, as an empty mask"
    raise InputError(f"{packed} is missing", "a mask of every test nodule", fix)


def _read_entry(path: Path, cube: Geometry) -> BoolArray:
    """Read a submitted mask (z, y, x), and check that it is binary and on the cube's grid."""
    mask, geometry = _read_axial_mask(path)
    corners = [(0, 0, 0), tuple(side - 1 for side in cube.shape)]
    deviations_mm = [
        geometry.index_to_lps(corner) - cube.index_to_lps(corner) for corner in corners
    ]
    if geometry.shape != cube.shape or np.abs(deviations_mm).max() > _MAX_DEVIATION_MM:
        expected = "the size, spacing and position of the nodule's image"
        raise InputError(f"{path} has another grid", expected, "write it with that image's header")
    if not np.isin(mask, (0, 1)).all():
        raise InputError(f"{path} has other values than 0 and 1", "a mask", "threshold it")
    return mask.astype(bool)


def _read_axial_mask(path: str | Path) -> tuple[Array, Geometry]:
    """Return an axial mask (z, y, x) and its geometry, with axes towards +z, +y, +x.

    Raises:
        InputError: If the file can't be read, isn't axial, or has several values per voxel.
    """
    image, geometry = read_image(path)
    warn_of_conflict(path, geometry)
    if len(image) != 1:
        raise InputError(
            f"{path} has {len(image)} values per voxel",
            "one mask: one value per voxel",
            "write each mask to a file of its own",
        )
    flips = geometry.canonical_flips()
    return flip_array(image[0], flips), geometry.flipped(flips)
