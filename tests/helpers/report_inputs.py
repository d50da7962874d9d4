"""A small, complete set of the report's inputs, as the arguments of the step write_report.

    write_report(**make_inputs(tmp_path), out_report=tmp_path / "report")

The scores and their summary are made by the real steps. The other tables have invented rows.
"""

from pathlib import Path

import numpy as np
import pandas as pd
from evaluation_rows import evaluation_rows
from shard_factory import make_shard

from quorum.config.evaluation import BootstrapConfig, ReportConfig
from quorum.config.study import StudyConfig
from quorum.core.paths import CONFIG
from quorum.core.table_schemas import load_schema
from quorum.core.tables import write_table
from quorum.datasets.lidc.ratings import RATINGS
from quorum.prediction.prediction_files import PredictionsWriter
from quorum.samples.consensus import level_mask
from quorum.samples.sample import Sample
from quorum.samples.shard_writer import ShardWriter
from quorum.samples.shards import open_shards
from quorum.steps.compare_experiments import compare_experiments
from quorum.steps.score_predictions import score_predictions
from quorum.tasks.classification.measures import calibration_bins, confusion_matrix, summarize

EXPERIMENTS = ("threshold", "unet3d")
PLACEHOLDERS = {"string": "x", "integer": 1, "number": 1.0, "boolean": False}


def save(folder: Path, name: str, rows: list[dict[str, object]], table: str) -> Path:
    """Write a table. Columns that the rows lack are empty or, if they may not be, invented."""
    columns = load_schema(table).columns_for({key for row in rows for key in row})
    defaults = {
        column.name: None if column.nullable else PLACEHOLDERS.get(column.dtype, [])
        for column in columns
    }
    path = folder / f"{name}.csv"
    write_table(pd.DataFrame([defaults | row for row in rows], columns=list(defaults)), path, table)
    return path


def settings_for(kind: str = "phantom", **changes) -> dict[str, object]:
    """Return the settings that write_report needs, for a data set."""
    study = StudyConfig.parse({"source": {"kind": kind}, **changes}, "a test")
    return {"study": study, "config": ReportConfig()}


def make_inputs(
    folder, num_nodules=8, *, data_kind="phantom", num_scored=None
) -> dict[str, object]:
    """Write all inputs, and return the step's arguments except `out_report`.

    Args:
        folder: Where to write them.
        num_nodules: Number of cubes, in two shards; two per patient.
        data_kind: The kind of images.
        num_scored: Number of nodules with predictions; by default all but the last patient's.
    """
    folder = Path(folder)
    folder.mkdir(parents=True, exist_ok=True)
    num_second = num_nodules // 2
    num_first = num_nodules - num_second
    shards = [
        make_shard(folder / "shard00.h5", num_first, data_kind=data_kind),
        make_shard(folder / "shard01.h5", num_second, data_kind=data_kind, first=num_first),
    ]
    cubes = open_shards(shards)
    if num_scored is None:
        num_scored = num_nodules - 2
    predictions = [write_predictions(folder, cubes, name, num_scored) for name in EXPERIMENTS]
    tables = cohort_tables(folder, cubes)
    tables.append(save(folder, "history", history_rows(data_kind), "history"))
    tables += score_tables(folder, shards, predictions)
    for table, rows in evaluation_rows(cubes, EXPERIMENTS, num_scored).items():
        tables.append(save(folder, table, rows, table))
    benchmark = folder / "benchmarks" / "make_samples" / "shard00.tsv"
    benchmark.parent.mkdir(parents=True, exist_ok=True)
    benchmark.write_text("s\th:m:s\tmax_rss\n3.5\t0:00:03\t120.5\n")
    return {
        **settings_for("phantom" if data_kind == "phantom" else "local", experiments=EXPERIMENTS),
        "tables": tables,
        "shards": shards,
        "predictions": predictions,
        "datasets": CONFIG / "datasets.yaml",
        "benchmarks": folder / "benchmarks",
    }


def score_tables(folder: Path, shards: list[Path], predictions: list[Path]) -> list[Path]:
    """Return the tables of scores and their summary, made by the real steps."""
    scores = [path.with_suffix(".scores.csv") for path in predictions]
    distributions = [path.with_suffix(".distributions.csv") for path in predictions]
    calibrations = [path.with_suffix(".calibration.csv") for path in predictions]
    for run, path in enumerate(predictions):
        score_predictions(
            predictions=path,
            shards=shards,
            splits=folder / "splits.csv",
            agreement=folder / "agreement.csv",
            out_scores=scores[run],
            out_distributions=distributions[run],
            out_calibration=calibrations[run],
            consensus="majority",
        )
    names = ("summary", "offsets", "pairs", "spread", "ranks", "bland_altman", "calibration")
    outputs = {f"out_{name}": folder / f"{name}.csv" for name in names}
    compare_experiments(
        scores=scores,
        distributions=distributions,
        calibrations=calibrations,
        analysis_plan=CONFIG / "analysis_plan.yaml",
        config=BootstrapConfig(bootstrap_resamples=200),
        **outputs,
    )
    return [*scores, *distributions, *outputs.values()]


def cohort_tables(folder: Path, cubes) -> list[Path]:
    """Return every table about the cohort."""
    ids = list(cubes.sample_id)
    patients = list(cubes.patient_id)
    uids = list(cubes.columns["series_uid"])
    tables = {
        "series": [
            {"series_uid": uid, "patient_id": patient, "license": "CC BY 3.0"}
            for uid, patient in dict(zip(uids, patients, strict=True)).items()
        ],
        "nodules": nodule_rows(cubes),
        "attrition": attrition_rows(len(ids)),
        "agreement": agreement_rows(ids),
        "splits": split_rows(patients),
        "checks": [
            {"check": "spacing", "scope": "all", "is_passed": True, "value": 1.0, "limit": 1.0},
            {"check": "patients apart", "scope": "all", "is_passed": True, "detail": "a < b & c"},
        ],
        "volumes": volume_rows(cubes),
    }
    findings = [
        {
            "images_uid": uid,
            "series_uid": uid,
            "patient_id": patient,
            "decision": "repaired" if k == 0 else "accepted",
            "num_files": 40,
            "reason": "1 slice left out <doubled>" if k == 0 else None,
        }
        for k, (uid, patient) in enumerate(dict(zip(uids, patients, strict=True)).items())
    ]
    tables |= {"findings": findings, "dropped_samples": []}
    return [save(folder, table, rows, table) for table, rows in tables.items()]


def nodule_rows(cubes) -> list[dict[str, object]]:
    """Return the cubes' rows of nodules.csv."""
    rows = []
    for k, nodule in enumerate(cubes.sample_id):
        row = {
            "sample_id": nodule,
            "series_uid": cubes.columns["series_uid"][k],
            "patient_id": cubes.patient_id[k],
            "annotation_ids": cubes.columns["annotation_ids"][k].split(),
            "num_annotations": int(cubes.num_readers[k]),
            "is_unresolved": False,
            "diameter_mm": float(cubes.columns["diameter_mm"][k]),
        }
        for place, rating in enumerate(RATINGS):
            values = cubes.columns["ratings"][k, place, : row["num_annotations"]]
            row[f"{rating}_values"] = [float(v) for v in values]
            row[f"{rating}_median"] = float(np.median(values))
            row[f"{rating}_spread"] = float(np.ptp(values))
        rows.append(row)
    return rows


def attrition_rows(num_nodules: int) -> list[dict[str, object]]:
    """Return three criteria after which `num_nodules` remain."""
    counts = [num_nodules + 30, num_nodules + 9, num_nodules + 4, num_nodules]
    criteria = ["no group of more than 4", "4 annotations", "among 30 drawn patients <seed 0>"]
    return [
        {
            "step": k + 1,
            "criterion": criterion,
            "num_in": counts[k],
            "num_out": counts[k + 1],
            "num_dropped": counts[k] - counts[k + 1],
            "note": None,
        }
        for k, criterion in enumerate(criteria)
    ]


def agreement_rows(ids) -> list[dict[str, object]]:
    """Return six pairs, and four readers against the others, per nodule; one pair is empty."""
    generator = np.random.default_rng(0)
    rows = []
    for nodule in ids:
        base = generator.uniform(0.6, 0.9)
        for a in range(1, 5):
            for b in [*range(a + 1, 5), None]:
                dice = float(np.clip(base + generator.normal(0, 0.04), 0, 1))
                rows.append(
                    {
                        "sample_id": nodule,
                        "kind": "pair" if b else "against_others",
                        "reader_a": a,
                        "reader_b": b,
                        "dice": dice,
                        "iou": dice / (2 - dice),
                        "hd95_mm": 1.5,
                        "assd_mm": 0.4,
                        "is_empty_mask": False,
                    }
                )
    if rows:
        rows[0].update(dice=0.0, iou=0.0, hd95_mm=None, assd_mm=None, is_empty_mask=True)
    return rows


def split_rows(patients) -> list[dict[str, object]]:
    """Return fold 0 for all patients except the last, which are the locked test set."""
    unique = sorted(set(patients))
    return [
        {
            "patient_id": patient,
            "part": "test" if patient == unique[-1] else "fold0",
            "num_nodules": patients.count(patient),
        }
        for patient in unique
    ]


def volume_rows(cubes) -> list[dict[str, object]]:
    """Return each consensus' volume, 1 % larger on the grid."""
    return [
        {
            "sample_id": nodule,
            "subject": "consensus",
            "volume_native_mm3": 1000.0,
            "volume_grid_mm3": 1010.0,
            "diameter_mm": float(cubes.columns["diameter_mm"][k]),
            "data_kind": cubes.data_kind,
        }
        for k, nodule in enumerate(cubes.sample_id)
    ]


def write_predictions(folder: Path, cubes, experiment: str, num_scored: int) -> Path:
    """Write one run's predictions. A network's are closer to the readers than a baseline's."""
    is_network = experiment.startswith("unet")
    attributes = {
        "experiment": experiment,
        "fold": 0,
        "seed": 0,
        "part": "fold0",
        "threshold": 0.5,
        "data_kind": cubes.data_kind,
        "method": "network" if is_network else experiment,
        "made_by": {},
    }
    path = folder / f"{experiment}.h5"
    sample_ids = list(cubes.sample_id[:num_scored])
    box = [0, 0, 0, *cubes.shape_vox]
    with PredictionsWriter(
        path, attributes, sample_id=sample_ids, offsets_mm=[0.0, 4.0], cube_vox=cubes.shape_vox
    ) as writer:
        for row in range(num_scored):
            mask = level_mask(cubes.readers(row)[0], int(cubes.num_readers[row]), 0.5)
            for column, shift in enumerate((row % 3, row % 3 + 2)):
                moved = np.roll(mask, shift if is_network else shift + 3, axis=2)
                writer.put(row, column, click=[20, 40, 40], box=box, probability=moved * 0.9)
    return path


def history_rows(data_kind: str) -> list[dict[str, object]]:
    """Return 60 steps of the network, with a validation every 20."""
    return [
        {
            "experiment": "unet3d",
            "fold": 0,
            "seed": 0,
            "step": step,
            "epoch": step // 10,
            "loss": 1 / step**0.5,
            "learning_rate": 0.001,
            "duration_s": 0.5,
            "validation_dice": 0.8 - 1 / step if step % 20 == 0 else None,
            "data_kind": data_kind,
        }
        for step in range(1, 61)
    ]


def write_flat_shard(path: Path, samples: list, **options) -> Path:
    """Write a shard of 2D images, which are measured in pixels."""
    shape = samples[0].image.shape[1:]
    with ShardWriter(
        path, spacing_mm=(1, 1, 1), shape_vox=shape, attributes={"data_kind": "scan"}, **options
    ) as writer:
        for sample in samples:
            writer.add(sample)
        writer.set_length_unit("pixel")
    return path


def make_digits(folder: Path) -> dict[str, object]:
    """Write 12 digits of 3 classes and a network's answers, 2 of them wrong; as `make_inputs`."""
    names = [f"digit{number}" for number in range(12)]
    classes = [str(number % 3) for number in range(12)]
    answers = ["2", "2", *classes[2:]]  # instead of 0 and 1
    digits = [
        Sample(name, name, np.full((1, 1, 8, 8), 60 * int(true), np.uint8))
        for name, true in zip(names, classes, strict=True)
    ]
    shared = {"experiment": "net", "label": "class", "data_kind": "scan"}
    scores = pd.DataFrame(
        [
            {
                **shared,
                "fold": 0,
                "seed": 0,
                "sample_id": name,
                "patient_id": name,
                "class": digit,
                "is_true": digit == true,
                "is_called": digit == answer,
                "probability": 0.8 if digit == answer else 0.1,
                "threshold": 0.5,
            }
            for name, true, answer in zip(names, classes, answers, strict=True)
            for digit in "012"
        ]
    )
    tables = {
        "classifier_scores": scores,
        "classifier_summary": summarize(scores, resamples=20, seed=0, is_exclusive=True),
        "classifier_calibration": calibration_bins(scores),
        "classifier_confusion": confusion_matrix(scores, is_exclusive=True),
    }
    return {
        **settings_for("digits"),
        "shards": [write_flat_shard(folder / "digits.h5", digits)],
        "tables": [
            save(folder, name, table.assign(**shared).to_dict("records"), name)
            for name, table in tables.items()
        ],
    }
