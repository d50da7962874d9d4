"""Inputs of the cards and the summary: a small cohort of synthetic cubes, scored and described."""

import json
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
from image_tables import fill_rows
from shard_factory import make_shard

from quorum.config.evaluation import BootstrapConfig
from quorum.config.experiment import Experiment
from quorum.config.study import StudyConfig
from quorum.core.paths import CONFIG
from quorum.core.tables import write_table
from quorum.evaluation.comparison import NO_CLAIM
from quorum.prediction.prediction_files import PredictionsWriter
from quorum.samples.consensus import level_mask
from quorum.samples.shards import open_shards
from quorum.steps.describe_splits import describe_splits
from quorum.training.records import CalibrationSummary, HardwareUsage, RunRecord, TrainingStatistics
from quorum.training.run_spec import RunSpec

SHAPE = (20, 40, 40)
HEADER = {
    "00100040": {"vr": "CS", "Value": ["F"]},
    "00101010": {"vr": "AS", "Value": ["061Y"]},
}
EXPERIMENTS = {"threshold": 0.5, "unet3d": 0.8}


def make_card_inputs(folder: Path, *, data_kind: str = "phantom") -> dict[str, object]:
    """Write every input, and return the arguments of write_cards except `out_files`."""
    cubes = open_shards(make_shard(folder / "shard00.h5", 6, shape=SHAPE, data_kind=data_kind))
    paths = cohort_tables(folder, cubes)
    scores = [write_scores(folder, cubes, name) for name in EXPERIMENTS]
    describe_splits(
        nodules=paths["nodules"],
        splits=paths["splits"],
        findings=[paths["findings"]],
        headers=[folder / "headers.parquet"],
        scores=scores,
        out_table1=folder / "table1.csv",
        out_performance=folder / "performance.csv",
        config=BootstrapConfig(),
    )
    pair = {"experiment_a": "threshold", "experiment_b": "unet3d", "correction": "holm"}
    write_table(fill_rows("pairs", [pair]), folder / "pairs.csv", "pairs")
    tables = [*paths.values(), *scores, write_means(folder, cubes), write_fifth(folder, cubes)]
    tables += [folder / f"{name}.csv" for name in ("table1", "performance", "pairs")]
    source = {"kind": "phantom" if data_kind == "phantom" else "local"}
    study = StudyConfig.parse({"source": source, "experiments": list(EXPERIMENTS)}, "a test")
    records = [write_record(folder, study.experiment(name), data_kind) for name in EXPERIMENTS]
    return {
        "study": study,
        "tables": tables,
        "records": records,
        "datasets": CONFIG / "datasets.yaml",
    }


def cohort_tables(folder: Path, cubes) -> dict[str, Path]:
    """Write the tables of the cohort; the last patient is the test set."""
    uids = list(dict.fromkeys(cubes.columns["series_uid"]))
    patients = list(dict.fromkeys(cubes.patient_id))
    rows = {
        "nodules": [
            {"sample_id": n, "patient_id": p, "series_uid": s, "diameter_mm": d}
            for n, p, s, d in zip(
                cubes.sample_id,
                cubes.patient_id,
                cubes.columns["series_uid"],
                cubes.columns["diameter_mm"],
                strict=True,
            )
        ],
        "splits": [
            {"patient_id": p, "part": "test" if p == patients[-1] else "fold0", "num_nodules": 2}
            for p in patients
        ],
        "findings": [
            {
                "images_uid": u,
                "series_uid": u,
                "data_kind": cubes.data_kind,
                "decision": "repaired" if k == 0 else "accepted",
                "manufacturer": "GE <script>1|2",
                "slice_spacing_mm": 2.5,
                "pixel_spacing_mm": 0.7,
            }
            for k, u in enumerate(uids)
        ],
        "agreement": [
            {
                "sample_id": cubes.sample_id[0],
                "kind": "against_others",
                "reader_a": k,
                "dice": 0.7 + 0.1 * k,
            }
            for k in (1, 2)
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
    }
    paths = {name: folder / f"{name}.csv" for name in rows}
    for name, table_rows in rows.items():
        write_table(fill_rows(name, table_rows), paths[name], name)
    lines = [{"series_uid": uid, "header": json.dumps(HEADER)} for uid in uids]
    pq.write_table(pa.Table.from_pylist(lines), folder / "headers.parquet")
    return paths


def write_scores(folder: Path, cubes, name: str) -> Path:
    """Write one run's scores except the test set: the same Dice for each nodule."""
    rows = [
        {
            "experiment": name,
            "fold": 0,
            "seed": 0,
            "part": "fold0",
            "offset_mm": 0.0,
            "sample_id": cubes.sample_id[k],
            "patient_id": cubes.patient_id[k],
            "data_kind": cubes.data_kind,
            "subject": "model",
            "reference": "consensus",
            "dice": EXPERIMENTS[name],
        }
        for k in range(len(cubes) - 2)
    ]
    path = folder / f"scores-{name}.csv"
    write_table(fill_rows("scores", rows), path, "scores")
    return path


def write_means(folder: Path, cubes) -> Path:
    """Write the summary: Dice and hit rate of each experiment."""
    shared = {
        "reference": "consensus",
        "subset": "whole",
        "num_nodules": len(cubes) - 2,
        "num_patients": 2,
        "data_kind": cubes.data_kind,
    }
    rows = []
    for name, dice in EXPERIMENTS.items():
        same = {**shared, "experiment": name}
        rows.append(
            {**same, "measure": "dice", "value": dice, "low": dice - 0.1, "high": dice + 0.1}
        )
        others = {**same, "reference": "others", "low": 0.3, "high": 0.9}
        rows.append({**others, "measure": "dice", "value": dice - 0.05})
        rows.append({**others, "measure": "reader_dice", "value": 0.77})
        # Truncated nodules are separate and never quoted.
        rows.append({**others, "subset": "truncated", "measure": "dice", "value": 0.11})
        rows.append({**same, "measure": "hit_rate", "value": 0.75, "low": 0.5, "high": 1.0})
    path = folder / "summary.csv"
    write_table(fill_rows("summary", rows), path, "summary")
    return path


def write_fifth(folder: Path, cubes) -> Path:
    """Write the fifth-reader test for cross-validation: both endpoints, no verdict."""
    rows = [
        {
            "experiment": name,
            "part": "cross_validation",
            "data_kind": cubes.data_kind,
            "endpoint": endpoint,
            "num_nodules": 4,
            "num_patients": 2,
            "difference": difference,
            "reader": reader,
            "low": -0.04,
            "high": 0.02,
            "margin": 0.03,
            "verdict": "none",
            "no_verdict_reason": NO_CLAIM[cubes.data_kind],
        }
        for name in EXPERIMENTS
        for endpoint, difference, reader in (("others", -0.02, 0.8), ("readers", -0.01, 0.77))
    ]
    path = folder / "fifth_reader.csv"
    write_table(fill_rows("fifth_reader", rows), path, "fifth_reader")
    return path


def write_record(folder: Path, experiment: Experiment, data_kind: str) -> Path:
    """Write the record of an experiment's run."""
    record = RunRecord(
        run=RunSpec(experiment=experiment, data_kind=data_kind),
        training=TrainingStatistics(num_parameters=1234567, num_steps=100),
        calibration=CalibrationSummary(threshold=0.75, postprocess="component"),
        num_patients=2,
        duration_s=12.0,
        hardware=HardwareUsage(
            processor="a processor", threads=1, cpu_s=1, peak_memory_mb=1, peak_memory_children_mb=0
        ),
        not_deterministic="",
        made_by={"versions": {"quorum": "0.1.0", "torch": "2.0.1"}},
    )
    path = folder / f"record-{experiment.name}.json"
    record.save(path)
    return path


def write_predictions(folder: Path, cubes, name: str = "unet3d") -> Path:
    """Write one run's predictions: the majority, shifted further for each nodule."""
    attributes = {
        "experiment": name,
        "fold": 0,
        "seed": 0,
        "part": "fold0",
        "data_kind": cubes.data_kind,
        "threshold": 0.5,
        "postprocess": "none",
        "method": "network",
        "made_by": {},
    }
    path = folder / f"predictions-{name}.h5"
    names = [str(sample_id) for sample_id in cubes.sample_id]
    sizes = {"offsets_mm": [0.0, 4.0], "cube_vox": cubes.shape_vox}
    with PredictionsWriter(path, attributes, sample_id=names, **sizes) as writer:
        for row in range(len(names)):
            mask = level_mask(cubes.readers(row)[0], int(cubes.num_readers[row]), 0.5)
            moved = np.roll(mask, row, axis=2) * 0.9
            box = [0, 0, 0, *cubes.shape_vox]
            for column in (0, 1):
                writer.put(row, column, click=[10, 20, 20], box=box, probability=moved)
    return path
