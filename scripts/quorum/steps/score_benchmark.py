"""The step of the command `quorum score benchmark`."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.cohort.split import TEST_PART
from quorum.core.arrays import BoolArray
from quorum.core.bootstrap import Bootstrap
from quorum.core.errors import InputError
from quorum.core.files import write_whole_folder
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.provenance import step
from quorum.core.tables import Row, read_foreign_csv, write_table
from quorum.evaluation.benchmark import LIDC_BENCHMARK, Benchmark, indices_of
from quorum.evaluation.comparison import NO_CLAIM, pair_with_readers, untruncated
from quorum.evaluation.fifth_reader import EndpointResult, judge_endpoints, measure_endpoints
from quorum.evaluation.measures import MEASURES
from quorum.evaluation.scores import reference_masks, score_structure
from quorum.images.geometry import Geometry
from quorum.prediction.prediction_files import ENSEMBLE
from quorum.samples.shards import SampleSet
from quorum.samples.user_masks import read_mask

_VERDICT_FILE = "verdict.csv"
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
) -> None:
    """Score anybody's masks of the benchmark's test nodules like one more reader.

    The scores are those of score_predictions, and the endpoints those of compare_with_readers. The
    verdict is about these masks: it doesn't know how many seeds or attempts lie behind them. There
    is none if the model saw a test patient, if the shards lack a test nodule, or if their images
    aren't whole, real scans.

    Args:
        masks: A folder with `<sample_id>.nii.gz` for each test nodule, on the grid of its image;
            1 in the nodule, 0 elsewhere.
        trained_on: A CSV whose column patient_id has all patients that the model learned from or
            was tuned on, such as `LIDC-IDRI-0001`.
        shards: HDF5 files of make_samples, from the study lidc.
        out_folder: The folder to write: the tables `scores`, `benchmark_summary` and
            `benchmark_verdict`.
        benchmark: A file of config/benchmarks.

    Raises:
        InputError: If a mask is missing, isn't binary, or has another grid.
    """
    frozen = Benchmark.read(benchmark)
    samples = frozen.open_samples(shards)
    test = frozen.nodules[frozen.nodules["part"] == TEST_PART]
    indices = indices_of(test, samples)
    if not indices:
        expected = f"nodules of the benchmark {frozen.name}"
        raise InputError("the shards have no test nodule", expected, "use the study lidc")
    num_absent = len(test) - len(indices)
    dropped = {"not in the shards": num_absent}
    log_counts("test nodules", came_in=len(test), dropped=dropped, went_out=len(indices))
    trained_patients = read_foreign_csv(trained_on, ["patient_id"])["patient_id"].str.strip()
    num_seen = len(set(trained_patients) & set(test["patient_id"]))

    rows = [row for index in progress(indices, "masks") for row in _score(masks, samples, index)]
    scores = pd.DataFrame(rows).assign(
        experiment=masks.resolve().name,
        fold=ENSEMBLE,
        seed=ENSEMBLE,
        data_kind=samples.data_kind,
        part=TEST_PART,
        readers_distance_mm=np.nan,
    )
    plan = frozen.plan
    results = measure_endpoints(scores, plan)
    reasons = _reasons_against_a_verdict(results, samples.data_kind, num_seen, num_absent)
    shared = judge_endpoints(results, reasons) | {
        "benchmark": frozen.name,
        "num_seen_patients": num_seen,
    }
    with write_whole_folder(out_folder, with_file=_VERDICT_FILE) as folder:
        write_table(scores, folder / "scores.csv", "scores")
        summary = _summary_rows(scores, plan.bootstrap)
        write_table(summary, folder / "summary.csv", "benchmark_summary")
        verdict_rows = [_endpoint_row(result) | shared for result in results]
        write_table(verdict_rows, folder / _VERDICT_FILE, "benchmark_verdict")

    for row in verdict_rows:
        LOG.info(
            "%(endpoint)s: model %(model).3f, readers %(reader).3f, "
            "advantage %(difference).3f (%(low).3f to %(high).3f)",
            row,
        )
    LOG.info("verdict: %s", shared["verdict"])
    for reason in reasons:
        LOG.info("because %s", reason)


def _score(folder: Path, samples: SampleSet, index: int) -> list[Row]:
    sample_id = str(samples.sample_id[index])
    mask = _read_entry(folder / f"{sample_id}.nii.gz", samples.geometry(index))
    references = reference_masks(samples.readers(index)[0], int(samples.num_readers[index]))
    rows = score_structure(
        {0.0: mask},
        references,
        coverage=samples.coverage(index) > 0,
        spacing_mm=samples.spacing_zyx_mm,
    )
    description = {
        "sample_id": sample_id,
        "patient_id": str(samples.patient_id[index]),
        "structure": samples.structures[0],
        "is_truncated": samples.columns["is_truncated"][index],
        "diameter_mm": samples.columns["diameter_mm"][index],
    }
    return [row | description for row in rows]


def _read_entry(path: Path, cube: Geometry) -> BoolArray:
    if not path.is_file():
        fix = "add it; if the model found nothing, as an empty mask"
        raise InputError(f"{path} is missing", "a mask of every test nodule", fix)
    mask, geometry = read_mask(path)
    corners = [(0, 0, 0), tuple(side - 1 for side in cube.shape)]
    deviations_mm = [geometry.index_to_lps(each) - cube.index_to_lps(each) for each in corners]
    if geometry.shape != cube.shape or np.abs(deviations_mm).max() > _MAX_DEVIATION_MM:
        expected = "the size, spacing and position of the nodule's image"
        raise InputError(f"{path} has another grid", expected, "write it with that image's header")
    if not np.isin(mask, (0, 1)).all():
        raise InputError(f"{path} has other values than 0 and 1", "a mask", "threshold it")
    return mask.astype(bool)


def _reasons_against_a_verdict(
    results: Sequence[EndpointResult], data_kind: str, num_seen: int, num_absent: int
) -> list[str]:
    reasons = []
    if num_seen:
        reasons.append(f"the model saw {num_seen} of the test patients")
    if data_kind in NO_CLAIM:
        reasons.append(NO_CLAIM[data_kind])
    if num_absent:
        reasons.append(f"the shards lack {num_absent} of the test nodules")
    if any(result.is_above_margin is None for result in results):
        reasons.append("there are too few patients for an interval")
    return reasons


def _endpoint_row(result: EndpointResult) -> Row:
    row = result.as_row()
    # An entry is one set of masks.
    del row["seed_smallest"], row["seed_largest"]
    return row


def _summary_rows(scores: pd.DataFrame, bootstrap: Bootstrap) -> list[Row]:
    rows = []
    for key, paired in pair_with_readers(untruncated(scores), MEASURES).items():
        for side in ("model", "reader", "difference"):
            estimate = bootstrap.mean(paired[side], paired["patient_id"])
            if estimate.num_nodules:
                rows.append(key._asdict() | {"side": side} | estimate.as_row())
    return rows
