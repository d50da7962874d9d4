"""Inputs of the cards: a small cohort of synthetic cubes, scored and described."""

import json
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
from image_tables import write_filled
from shard_factory import make_shard

from quorum.config.evaluation import BootstrapConfig
from quorum.config.experiment import Experiment
from quorum.core.tables import Row
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.learning.training.records import (
    CalibrationSummary,
    HardwareUsage,
    RunRecord,
    TrainingStatistics,
)
from quorum.learning.training.run_spec import RunSpec
from quorum.results.evaluation.comparison import NO_CLAIM
from quorum.study_config import StudyConfig
from scripts.report.describe_splits import describe_splits

SHAPE = (20, 40, 40)
# PatientSex and PatientAge, in DICOM's JSON model.
_HEADER = {
    "00100040": {"vr": "CS", "Value": ["F"]},
    "00101010": {"vr": "AS", "Value": ["061Y"]},
}
_DICE_BY_EXPERIMENT = {"threshold": 0.5, "unet": 0.8}
# The last patient, with two nodules.
_NUM_TEST_NODULES = 2


def make_card_inputs(folder: Path, *, data_kind: str = "phantom") -> dict[str, object]:
    """Write every input, and return the arguments of write_report that name them."""
    cubes = open_shards(
        make_shard(folder / "shard00.h5", num_samples=6, shape=SHAPE, data_kind=data_kind)
    )
    paths = _write_cohort_tables(folder, cubes)
    _write_headers(folder / "headers.parquet", cubes)
    scores = [_write_scores(folder, cubes, name) for name in _DICE_BY_EXPERIMENT]
    describe_splits(
        nodules=paths["nodules"],
        splits=paths["splits"],
        issues=[paths["issues"]],
        headers=[folder / "headers.parquet"],
        scores=scores,
        out_table1=folder / "table1.csv",
        out_performance=folder / "performance.csv",
        config=BootstrapConfig(),
    )
    pair = {"experiment_a": "threshold", "experiment_b": "unet", "correction": "holm"}
    pair["test"] = "patient_sign_flip"
    write_filled(folder / "pairs.csv", "pairs", [pair | {"data_kind": data_kind}])
    tables = [
        *paths.values(),
        *scores,
        _write_summary(folder, cubes),
        _write_fifth_reader(folder, cubes),
    ]
    tables += [folder / f"{name}.csv" for name in ("table1", "performance", "pairs")]
    source = {"kind": "phantom" if data_kind == "phantom" else "local"}
    study = StudyConfig.parse(
        {"source": source, "experiments": list(_DICE_BY_EXPERIMENT)}, "a test"
    )
    records = [
        write_record(folder, study.experiment(name), data_kind) for name in _DICE_BY_EXPERIMENT
    ]
    return {
        "study": study,
        "tables": tables,
        "records": records,
        "shards": [folder / "shard00.h5"],
    }


def _write_cohort_tables(folder: Path, cubes: SampleSet) -> dict[str, Path]:
    """Write the tables that describe the cubes' cohort; return their paths by name."""
    rows_by_table = {
        "nodules": _nodule_rows(cubes),
        "splits": _split_rows(cubes),
        "issues": _issue_rows(cubes),
        "agreement": [
            {
                "sample_id": cubes.sample_id[0],
                "kind": "against_others",
                "reader_a": reader,
                "dice": 0.7 + 0.1 * reader,
            }
            for reader in (1, 2)
        ],
        "attrition": [
            {
                "step": 1,
                "criterion": "at least 4 annotations",
                "num_in": 9,
                "num_dropped": 3,
                "num_out": 6,
            }
        ],
        "dropped_samples": [],
        "explanation_sanity": [{"sample_id": cubes.sample_id[0], "data_kind": cubes.data_kind}],
    }
    return {
        table: write_filled(folder / f"{table}.csv", table, rows)
        for table, rows in rows_by_table.items()
    }


def _nodule_rows(cubes: SampleSet) -> list[Row]:
    """Return the cubes' rows of the table `nodules`."""
    return [
        {
            "sample_id": cubes.sample_id[index],
            "patient_id": cubes.patient_id[index],
            "series_uid": cubes.columns["series_uid"][index],
            "diameter_mm": cubes.columns["diameter_mm"][index],
        }
        for index in range(len(cubes))
    ]


def _split_rows(cubes: SampleSet) -> list[Row]:
    """Return rows of `splits`: the last patient is the test set, and all others are fold 0."""
    patients = list(dict.fromkeys(cubes.patient_id))
    return [
        {
            "patient_id": patient,
            "part": "test" if patient == patients[-1] else "fold0",
            "num_samples": 2,
        }
        for patient in patients
    ]


def _issue_rows(cubes: SampleSet) -> list[Row]:
    """Return rows of `issues`: the first series was repaired."""
    uids = list(dict.fromkeys(cubes.columns["series_uid"]))
    return [
        {
            "images_uid": uid,
            "series_uid": uid,
            "data_kind": cubes.data_kind,
            "decision": "repaired" if uid == uids[0] else "accepted",
            "manufacturer": "GE <script>1|2",  # must be escaped in HTML and in Markdown tables
            "slice_spacing_mm": 2.5,
            "pixel_spacing_mm": 0.7,
        }
        for uid in uids
    ]


def _write_headers(path: Path, cubes: SampleSet) -> None:
    """Write the same DICOM header, of a woman of 61 years, for each of the cubes' series."""
    uids = dict.fromkeys(cubes.columns["series_uid"])
    rows = [{"series_uid": uid, "header": json.dumps(_HEADER)} for uid in uids]
    pq.write_table(pa.Table.from_pylist(rows), path)


def _write_scores(folder: Path, cubes: SampleSet, name: str) -> Path:
    """Write an experiment's `scores`, the same Dice for all but the test set; return the path."""
    rows = [
        {
            "experiment": name,
            "fold": 0,
            "seed": 0,
            "part": "fold0",
            "offset_mm": 0.0,
            "sample_id": cubes.sample_id[index],
            "patient_id": cubes.patient_id[index],
            "data_kind": cubes.data_kind,
            "subject": "model",
            "reference": "consensus",
            "dice": _DICE_BY_EXPERIMENT[name],
        }
        for index in range(len(cubes) - _NUM_TEST_NODULES)
    ]
    return write_filled(folder / f"scores-{name}.csv", "scores", rows)


def _write_summary(folder: Path, cubes: SampleSet) -> Path:
    """Write the table `summary`, with each experiment's Dice and hit rate; return the path."""
    shared = {
        "reference": "consensus",
        "subset": "whole",
        "num_samples": len(cubes) - _NUM_TEST_NODULES,
        "num_patients": 2,
        "data_kind": cubes.data_kind,
    }
    against_others = {"reference": "others", "low": 0.3, "high": 0.9}
    failures = {"num_failed_patients": 1}
    rows = []
    for name, dice in _DICE_BY_EXPERIMENT.items():
        results = [
            {"measure": "dice", "value": dice, "low": dice - 0.1, "high": dice + 0.1} | failures,
            {**against_others, "measure": "dice", "value": dice - 0.05},
            {**against_others, "measure": "reader_dice", "value": 0.77},
            {**against_others, "measure": "dice_difference", "value": dice - 0.82},
            # Truncated nodules are separate and never quoted.
            {**against_others, "subset": "truncated", "measure": "dice", "value": 0.11},
            {"measure": "hit_rate", "value": 0.75, "low": 0.5, "high": 1.0},
        ]
        rows += [{**shared, "experiment": name, **result} for result in results]
    return write_filled(folder / "summary.csv", "summary", rows)


def _write_fifth_reader(folder: Path, cubes: SampleSet) -> Path:
    """Write `fifth_reader` for cross-validation, two endpoints and no verdict; return the path."""
    rows = [
        {
            "experiment": name,
            "part": "cross_validation",
            "data_kind": cubes.data_kind,
            "endpoint": endpoint,
            "num_samples": 4,
            "num_patients": 2,
            "difference": difference,
            "reader": reader,
            "low": -0.04,
            "high": 0.02,
            "margin": 0.03,
            "question": "overlap",
            "answer": "none",
            "verdict": "none",
            "num_readers": 4,
            "no_verdict_reason": NO_CLAIM[cubes.data_kind],
        }
        for name in _DICE_BY_EXPERIMENT
        for endpoint, difference, reader in (("others", -0.02, 0.8), ("readers", -0.01, 0.77))
    ]
    return write_filled(folder / "fifth_reader.csv", "fifth_reader", rows)


def write_record(
    folder: Path, experiment: Experiment, data_kind: str, *, is_flipped: bool = False
) -> Path:
    """Write an invented record of an experiment's run, and return its path."""
    record = RunRecord(
        run=RunSpec(experiment=experiment, data_kind=data_kind),
        training=TrainingStatistics(num_parameters=1234567, num_steps=100),
        calibration=CalibrationSummary(
            threshold=0.75, postprocess="component", is_flipped=is_flipped
        ),
        num_patients=2,
        duration_s=12.0,
        hardware=HardwareUsage(
            processor="a processor", threads=1, cpu_s=1, peak_memory_mb=1, peak_memory_children_mb=0
        ),
        made_by={"versions": {"quorum": "0.1.0", "torch": "2.0.1"}},
    )
    path = folder / f"record-{experiment.name}.json"
    record.save(path)
    return path
