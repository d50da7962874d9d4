"""A small complete set of the report's inputs, written by the real scripts if they are fast.

    from report_inputs import make_inputs
    flags = make_inputs(tmp_path)          # then write_report.main([*flags, "--out-report", ...])

Cubes come from shard_factory, scores and summary from score_predictions and compare_experiments;
the other tables have invented rows that match their schemas.
"""

import json
from pathlib import Path

import compare_experiments
import numpy as np
import pandas as pd
import score_predictions
from evaluation_rows import evaluation_rows
from shard_factory import make_shard

from quorum.core.files import write_whole
from quorum.core.table_schemas import load_schema
from quorum.core.tables import columns_of, write_table
from quorum.datasets.lidc.ratings import RATINGS
from quorum.prediction.prediction_files import PredictionsWriter
from quorum.samples.consensus import level_mask
from quorum.samples.sample import Sample
from quorum.samples.shard_writer import ShardWriter
from quorum.samples.shards import open_shards
from quorum.tasks.classification.measures import calibrate, confuse, summarize

ROOT = Path(__file__).resolve().parent.parent
MADE_BY = {
    "script": "report_inputs",
    "code_digest": "0" * 16,
    "config_digest": "1" * 16,
    "versions": {"quorum": "0"},
}
EMPTY = {"string": "x", "integer": 1, "number": 1.0, "boolean": False}
SETTINGS = {
    "source": {"kind": "phantom"},
    "select_nodules": {"min_annotations": 4, "max_annotations": 4},
    "split_patients": {"num_folds": 5},
    "consensus": "majority",
    "make_samples": {"shape_vox": [40, 80, 80], "spacing_mm": 1.0},
    "experiments": ["threshold", "unet3d"],
}


def fill(rows: list, table: str) -> pd.DataFrame:
    """Return rows with every column of the schema; missing ones are empty or invented."""
    columns = columns_of(load_schema(table), {name for row in rows for name in row})
    full = []
    for row in rows:
        full.append({
            c["name"]: row.get(c["name"], None if c.get("nullable") else EMPTY.get(c["dtype"], []))
            for c in columns
        })  # fmt: skip
    return pd.DataFrame(full, columns=[c["name"] for c in columns])


def save(folder: Path, name: str, rows: list, table: str) -> str:
    """Write a table and return its path."""
    path = folder / f"{name}.csv"
    write_table(fill(rows, table), path, table, MADE_BY)
    return str(path)


def make_inputs(
    folder,
    num_nodules: int = 8,
    *,
    data_kind: str = "phantom",
    experiments=("threshold", "unet3d"),
    num_scored: int | None = None,
) -> list:
    """Write all inputs to `folder` and return the script's input flags.

    Parameters
    ----------
    folder : str or Path
    num_nodules : int
        Cubes, in two shards; two per patient.
    data_kind : str
    experiments : sequence of str
    num_scored : int or None
        Number of nodules with predictions; None: all except the last patient's.
    """
    folder = Path(folder)
    folder.mkdir(parents=True, exist_ok=True)
    first, second = num_nodules - num_nodules // 2, num_nodules // 2
    shards = [
        str(make_shard(folder / "shard00.h5", first, data_kind=data_kind)),
        str(make_shard(folder / "shard01.h5", second, data_kind=data_kind, first=first)),
    ]
    cubes = open_shards(shards)
    scored = max(num_nodules - 2, 0) if num_scored is None else num_scored
    tables = cohort_tables(folder, cubes)
    runs = [make_run(folder, cubes, name, scored) for name in experiments]
    tables += [run["history"] for run in runs] + score_tables(folder, shards, runs)
    rows = evaluation_rows(cubes, experiments, scored)
    tables += [save(folder, table, rows[table], table) for table in rows]
    kind = "phantom" if data_kind == "phantom" else "local"
    settings = {**SETTINGS, "source": {"kind": kind}, "experiments": list(experiments)}
    bench = folder / "benchmarks" / "make_samples"
    bench.mkdir(parents=True, exist_ok=True)
    (bench / "shard00.tsv").write_text("s\th:m:s\tmax_rss\n3.5\t0:00:03\t120.5\n")
    return [
        "--tables", *tables, "--shards", *shards,
        "--predictions", *[run["predictions"] for run in runs],
        "--datasets", str(ROOT / "config" / "datasets.yaml"),
        "--benchmarks", str(bench.parent), "--settings", json.dumps(settings),
    ]  # fmt: skip


def score_tables(folder: Path, shards: list, runs: list) -> list:
    """Return the tables of scores and their summary, made by the real scripts."""
    scores, tables = [], []
    for run in runs:
        paths = [str(folder / f"{run['experiment']}-{name}.csv")
                 for name in ("scores", "distributions", "calibration")]  # fmt: skip
        score_predictions.main([
            "--predictions", run["predictions"], "--shards", *shards, "--consensus", "majority",
            "--splits", str(folder / "splits.csv"), "--agreement", str(folder / "agreement.csv"),
            "--out-scores", paths[0], "--out-distributions", paths[1],
            "--out-calibration", paths[2],
        ])  # fmt: skip
        scores, tables = [*scores, paths[0]], [*tables, *paths[1:]]
    summary, offsets = str(folder / "summary.csv"), str(folder / "offsets.csv")
    more = ("pairs", "spread", "ranks", "bland-altman", "calibration")
    compare_experiments.main([
        "--scores", *scores, "--resamples", "200", "--seed", "0",
        "--distributions", *tables[::2], "--calibrations", *tables[1::2],
        "--plan", str(ROOT / "config" / "analysis_plan.yaml"),
        *[word for name in more for word in (f"--out-{name}", str(folder / f"{name}.csv"))],
        "--out-summary", summary, "--out-offsets", offsets,
    ])  # fmt: skip
    made = [str(folder / f"{name}.csv") for name in more]
    return [*scores, *tables[::2], summary, offsets, *made]


def cohort_tables(folder: Path, cubes) -> list:
    """Return every table about the cohort."""
    ids, patients = list(cubes.sample_id), list(cubes.patient_id)
    uids = list(cubes.series_uid)
    tables = {
        "series": [{"series_uid": uid, "patient_id": patient, "license": "CC BY 3.0"}
                   for uid, patient in dict(zip(uids, patients, strict=True)).items()],
        "nodules": nodule_rows(cubes),
        "attrition": attrition_rows(len(ids)),
        "agreement": agreement_rows(ids),
        "splits": split_rows(patients),
        "checks": [
            {"check": "spacing", "scope": "all", "is_passed": True, "value": 1.0, "limit": 1.0},
            {"check": "patients apart", "scope": "all", "is_passed": True, "detail": "a < b & c"},
        ],
        "volumes": volume_rows(cubes),
    }  # fmt: skip
    findings = [
        {"images_uid": uid, "series_uid": uid, "patient_id": patient,
         "decision": "repaired" if k == 0 else "accepted", "num_files": 40,
         "reason": "1 slice left out <doubled>" if k == 0 else None}
        for k, (uid, patient) in enumerate(dict(zip(uids, patients, strict=True)).items())
    ]  # fmt: skip
    tables |= {"findings": findings, "dropped_samples": []}
    return [save(folder, table, rows, table) for table, rows in tables.items()]


def nodule_rows(cubes) -> list:
    """Return the cubes' rows of nodules.csv."""
    rows = []
    for k, nodule in enumerate(cubes.sample_id):
        row = {
            "sample_id": nodule,
            "series_uid": cubes.series_uid[k],
            "patient_id": cubes.patient_id[k],
            "annotation_ids": cubes.annotation_ids[k].split(),
            "num_annotations": int(cubes.num_readers[k]),
            "is_unresolved": False,
            "diameter_mm": float(cubes.diameter_mm[k]),
        }
        for place, rating in enumerate(RATINGS):
            values = cubes.columns["ratings"][k, place, : row["num_annotations"]]
            row[f"{rating}_values"] = [float(v) for v in values]
            row[f"{rating}_median"] = float(np.median(values))
            row[f"{rating}_spread"] = float(np.ptp(values))
        rows.append(row)
    return rows


def attrition_rows(num_nodules: int) -> list:
    """Return three criteria after which `num_nodules` remain."""
    counts = [num_nodules + 30, num_nodules + 9, num_nodules + 4, num_nodules]
    words = ["no group of more than 4", "4 annotations", "among 30 drawn patients <seed 0>"]
    return [
        {"step": k + 1, "criterion": word, "num_in": counts[k], "num_out": counts[k + 1],
         "num_dropped": counts[k] - counts[k + 1], "note": None}
        for k, word in enumerate(words)
    ]  # fmt: skip


def agreement_rows(ids) -> list:
    """Return six pairs, and four readers against the others, per nodule; one pair is empty."""
    generator = np.random.default_rng(0)
    rows = []
    for nodule in ids:
        base = generator.uniform(0.6, 0.9)
        for a in range(1, 5):
            for b in [*range(a + 1, 5), None]:
                dice = float(np.clip(base + generator.normal(0, 0.04), 0, 1))
                rows.append({
                    "sample_id": nodule, "kind": "pair" if b else "against_others",
                    "reader_a": a, "reader_b": b, "dice": dice, "iou": dice / (2 - dice),
                    "hd95_mm": 1.5, "assd_mm": 0.4, "is_empty_mask": False,
                })  # fmt: skip
    if rows:
        rows[0].update(dice=0.0, iou=0.0, hd95_mm=None, assd_mm=None, is_empty_mask=True)
    return rows


def split_rows(patients) -> list:
    """Return fold 0 for all patients except the last, which are the locked test set."""
    unique = sorted(set(patients))
    return [
        {"patient_id": patient, "part": "test" if patient == unique[-1] else "fold0",
         "num_nodules": patients.count(patient)}
        for patient in unique
    ]  # fmt: skip


def volume_rows(cubes) -> list:
    """Return each consensus' volume, 1 % larger on the grid."""
    return [
        {"sample_id": nodule, "subject": "consensus", "volume_native_mm3": 1000.0,
         "volume_grid_mm3": 1010.0, "diameter_mm": float(cubes.diameter_mm[k]),
         "data_kind": cubes.data_kind}
        for k, nodule in enumerate(cubes.sample_id)
    ]  # fmt: skip


def make_run(folder: Path, cubes, experiment: str, num_scored: int) -> dict:
    """Write one run's predictions and history; the network is closer to the readers."""
    is_network = experiment.startswith("unet")
    predictions = folder / f"{experiment}.h5"
    attributes = {
        "experiment": experiment, "fold": 0, "seed": 0, "part": "fold0", "threshold": 0.5,
        "data_kind": cubes.data_kind, "method": "network" if is_network else experiment,
        "made_by": {},
    }  # fmt: skip
    sizes = {"offsets_mm": [0.0, 4.0], "cube_vox": cubes.shape_vox}
    ids = list(cubes.sample_id[:num_scored])
    whole = [0, 0, 0, *cubes.shape_vox]
    with PredictionsWriter(predictions, attributes, sample_id=ids, **sizes) as writer:
        for row in range(num_scored):
            mask = level_mask(cubes.readers(row)[0], int(cubes.num_readers[row]), 0.5)
            for column, shift in enumerate((row % 3, row % 3 + 2)):
                moved = np.roll(mask, shift if is_network else shift + 3, axis=2)
                writer.put(row, column, click=[20, 40, 40], box=whole, probability=moved * 0.9)
    history = []
    for step in range(1, 61) if is_network else []:
        history.append({
            "experiment": experiment, "fold": 0, "seed": 0, "step": step, "epoch": step // 10,
            "loss": 1 / step**0.5, "learning_rate": 0.001, "duration_s": 0.5,
            "validation_dice": 0.8 - 1 / step if step % 20 == 0 else None,
            "data_kind": cubes.data_kind,
        })  # fmt: skip
    return {
        "experiment": experiment,
        "predictions": str(predictions),
        "history": save(folder, f"{experiment}-history", history, "history"),
    }


def make_digits(folder: Path) -> list:
    """Write 12 digits of 3 classes and the answers of a network, 2 of them wrong; return flags."""
    shard, shape = folder / "digits.h5", (1, 8, 8)
    about = {"data_kind": "scan", "spacing_mm": (1, 1, 1), "shape_vox": shape, "made_by": MADE_BY}
    names, classes = [f"digit{k}" for k in range(12)], [str(k % 3) for k in range(12)]
    with write_whole(shard) as temporary, ShardWriter(temporary, about) as writer:
        for name, own in zip(names, classes, strict=True):
            image = np.full((1, *shape), 60 * int(own), np.uint8)
            writer.add(Sample(name, name, image))
    called = ["2", "2", *classes[2:]]  # instead of 0 and 1
    run = {"experiment": "net", "label": "class", "data_kind": "scan", "fold": 0, "seed": 0}
    scores = pd.DataFrame([
        {**run, "sample_id": name, "patient_id": name, "class": one, "is_true": one == true,
         "is_called": one == answer, "probability": 0.8 if one == answer else 0.1, "threshold": 0.5}
        for name, true, answer in zip(names, classes, called, strict=True) for one in "012"
    ])  # fmt: skip
    tables = {
        "classifier_scores": scores,
        "classifier_summary": summarize(scores, resamples=20, seed=0, is_exclusive=True),
        "classifier_calibration": calibrate(scores),
        "classifier_confusion": confuse(scores, is_exclusive=True),
    }
    shared = {key: run[key] for key in ("experiment", "label", "data_kind")}
    paths = [save(folder, name, table.assign(**shared).to_dict("records"), name)
             for name, table in tables.items()]  # fmt: skip
    settings = json.dumps({"source": {"kind": "digits"}})
    return ["--shards", str(shard), "--tables", *paths, "--settings", settings]
