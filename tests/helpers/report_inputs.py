"""A small, complete set of the report's inputs, as the arguments of the step write_report.

    write_report(**make_inputs(tmp_path), out_report=tmp_path / "report")

The scores and their summary are made by the real steps. The other tables have invented rows.
"""

from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path

import numpy as np
import pandas as pd
from evaluation_rows import evaluation_rows
from image_tables import write_filled
from prediction_factory import write_predicted_masks
from shard_factory import make_shard

from quorum.chest.rating_scales import RATINGS
from quorum.config.evaluation import BootstrapConfig, ReportConfig
from quorum.core.paths import CONFIG
from quorum.core.tables import Row
from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.inference.diagnostic_measures import (
    calibration_bins,
    confusion_matrix,
    summarize,
)
from quorum.study_config import StudyConfig
from scripts.evaluate.compare_experiments import compare_experiments
from scripts.evaluate.score_segmentations import score_segmentations

EXPERIMENTS = ("threshold", "unet")


def save(folder: Path, name: str, rows: list[Row], table: str) -> Path:
    """Write `<name>.csv` with `write_filled`, and return its path."""
    return write_filled(folder / f"{name}.csv", table, rows)


def settings_for(kind: str = "phantom", **changes) -> dict[str, object]:
    """Return the settings that write_report needs, for a data set."""
    study = StudyConfig.parse({"source": {"kind": kind}, **changes}, "a test")
    return {"study": study, "config": ReportConfig()}


def make_inputs(
    folder: str | Path,
    num_samples: int = 8,
    *,
    data_kind: str = "phantom",
) -> dict[str, object]:
    """Write all inputs, and return the step's arguments except `out_report`.

    Args:
        folder: Where to write them.
        num_samples: Number of cubes, in two shards; two per patient.
        data_kind: The kind of images.
    """
    folder = Path(folder)
    folder.mkdir(parents=True, exist_ok=True)
    num_second = num_samples // 2
    num_first = num_samples - num_second
    shards = [
        make_shard(folder / "shard00.h5", num_first, data_kind=data_kind),
        make_shard(folder / "shard01.h5", num_second, data_kind=data_kind, first=num_first),
    ]
    cubes = open_shards(shards)
    num_scored = num_samples - 2  # all but the last patient's
    predictions = [_write_predictions(folder, cubes, name, num_scored) for name in EXPERIMENTS]
    tables = _write_cohort_tables(folder, cubes)
    tables.append(save(folder, "history", _history_rows(data_kind), "history"))
    tables += _write_score_tables(folder, shards, predictions)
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


def _write_score_tables(folder: Path, shards: list[Path], predictions: list[Path]) -> list[Path]:
    """Score each file of predictions and compare them, by the real steps; return the tables.

    The folder must already hold splits.csv and agreement.csv.
    """
    scores = [path.with_suffix(".scores.csv") for path in predictions]
    distributions = [path.with_suffix(".distributions.csv") for path in predictions]
    calibrations = [path.with_suffix(".calibration.csv") for path in predictions]
    for run, path in enumerate(predictions):
        score_segmentations(
            predictions=path,
            shards=shards,
            splits=folder / "splits.csv",
            agreement=folder / "agreement.csv",
            out_scores=scores[run],
            out_distributions=distributions[run],
            out_calibration=calibrations[run],
            out_votes=folder / "votes.parquet",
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


def _write_cohort_tables(folder: Path, cubes: SampleSet) -> list[Path]:
    """Write every table about the cubes' cohort, and return their paths."""
    patient_by_series = dict(zip(cubes.columns["series_uid"], cubes.patient_id, strict=True))
    rows_by_table = {
        "series": [
            {"series_uid": uid, "patient_id": patient, "license": "CC BY 3.0"}
            for uid, patient in patient_by_series.items()
        ],
        "nodules": _nodule_rows(cubes),
        "attrition": _attrition_rows(len(cubes)),
        "agreement": _agreement_rows(cubes.sample_id),
        "splits": _split_rows(list(cubes.patient_id)),
        "checks": [
            {"check": "spacing", "scope": "all", "is_passed": True, "value": 1.0, "limit": 1.0},
            {"check": "patients apart", "scope": "all", "is_passed": True, "detail": "a < b & c"},
        ],
        "volumes": _volume_rows(cubes),
        "issues": _issue_rows(patient_by_series),
        "dropped_samples": [],
    }
    return [save(folder, table, rows, table) for table, rows in rows_by_table.items()]


def _issue_rows(patient_by_series: dict[str, str]) -> list[Row]:
    """Return rows of the table `issues`: the first series was repaired, the others accepted."""
    repaired = {"decision": "repaired", "reason": "1 slice left out <doubled>"}
    accepted = {"decision": "accepted", "reason": None}
    return [
        {"images_uid": uid, "series_uid": uid, "patient_id": patient, "num_files": 40}
        | (repaired if index == 0 else accepted)
        for index, (uid, patient) in enumerate(patient_by_series.items())
    ]


def _nodule_rows(cubes: SampleSet) -> list[Row]:
    """Return the cubes' rows of the table `nodules`."""
    rows = []
    for index, sample_id in enumerate(cubes.sample_id):
        num_readers = int(cubes.num_readers[index])
        row = {
            "sample_id": sample_id,
            "series_uid": cubes.columns["series_uid"][index],
            "patient_id": cubes.patient_id[index],
            "annotation_ids": cubes.columns["annotation_ids"][index].split(),
            "num_annotations": num_readers,
            "is_unresolved": False,
            "diameter_mm": float(cubes.columns["diameter_mm"][index]),
        }
        for rating, by_reader in zip(RATINGS, cubes.columns["ratings"][index], strict=True):
            values = by_reader[:num_readers]
            row[f"{rating}_values"] = values.tolist()
            row[f"{rating}_median"] = float(np.median(values))
        rows.append(row)
    return rows


def _attrition_rows(num_samples: int) -> list[Row]:
    """Return rows of the table `attrition`: three criteria, after which `num_samples` remain."""
    counts = [num_samples + 30, num_samples + 9, num_samples + 4, num_samples]
    criteria = ["no group of more than 4", "4 annotations", "among 30 drawn patients <seed 0>"]
    steps = zip(criteria, pairwise(counts), strict=True)
    return [
        {
            "step": number,
            "criterion": criterion,
            "num_in": num_in,
            "num_out": num_out,
            "num_dropped": num_in - num_out,
            "note": None,
        }
        for number, (criterion, (num_in, num_out)) in enumerate(steps, start=1)
    ]


def _agreement_rows(sample_ids: Sequence[str]) -> list[Row]:
    """Return rows of the table `agreement` with random Dice; the very first has an empty mask.

    Each nodule has the six pairs of four readers, and each reader against the others.
    """
    the_others = None
    comparisons = [
        (reader, other) for reader in range(1, 5) for other in [*range(reader + 1, 5), the_others]
    ]
    generator = np.random.default_rng(0)
    rows = []
    for sample_id in sample_ids:
        mean_dice = generator.uniform(0.6, 0.9)
        for reader, other in comparisons:
            dice = float(np.clip(mean_dice + generator.normal(0, 0.04), 0, 1))
            rows.append(
                {
                    "sample_id": sample_id,
                    "kind": "against_others" if other is the_others else "pair",
                    "reader_a": reader,
                    "reader_b": other,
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


def _split_rows(patients: list[str]) -> list[Row]:
    """Return rows of `splits` from each nodule's patient: the last is `test`, the others fold 0."""
    unique = sorted(set(patients))
    return [
        {
            "patient_id": patient,
            "part": "test" if patient == unique[-1] else "fold0",
            "num_samples": patients.count(patient),
        }
        for patient in unique
    ]


def _volume_rows(cubes: SampleSet) -> list[Row]:
    """Return rows of the table `volumes`: each consensus is 1 % larger on the samples' grid."""
    return [
        {
            "sample_id": nodule,
            "subject": "consensus",
            "volume_native_mm3": 1000.0,
            "volume_grid_mm3": 1010.0,
            "diameter_mm": float(cubes.columns["diameter_mm"][index]),
            "data_kind": cubes.data_kind,
        }
        for index, nodule in enumerate(cubes.sample_id)
    ]


def _write_predictions(folder: Path, cubes: SampleSet, experiment: str, num_scored: int) -> Path:
    """Write a run that predicts the first cubes' majority, shifted along x; return the path.

    The shift varies by nodule. It is larger for a click off the centre, and for a baseline.
    """
    is_network = experiment.startswith("unet")
    method_shift_vox = 0 if is_network else 3
    shift_vox_by_offset_mm = {0.0: 0, 4.0: 2}
    probabilities = []
    for index in range(num_scored):
        (majority,) = cubes.consensus(index, "majority")
        shift_vox = index % 3 + method_shift_vox
        probabilities.append(
            [
                0.9 * np.roll(majority, shift_vox + click_shift_vox, axis=2)
                for click_shift_vox in shift_vox_by_offset_mm.values()
            ]
        )
    return write_predicted_masks(
        folder / f"{experiment}.h5",
        cubes,
        probabilities,
        experiment=experiment,
        method="network" if is_network else experiment,
        offsets_mm=list(shift_vox_by_offset_mm),
    )


def _history_rows(data_kind: str) -> list[Row]:
    """Return 60 steps of the network, with a validation every 20."""
    return [
        {
            "experiment": "unet",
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


def write_flat_shard(path: Path, samples: list[Sample], **options) -> Path:
    """Write a shard of 2D images, measured in pixels; `options` go to `ShardWriter`."""
    shape = samples[0].image.shape[1:]
    with ShardWriter(
        path, spacing_mm=(1, 1, 1), shape_vox=shape, attributes={"data_kind": "scan"}, **options
    ) as writer:
        for sample in samples:
            writer.add(sample)
        writer.length_unit = "pixel"
    return path


def make_digits(folder: Path) -> dict[str, object]:
    """Write 12 digits of 3 classes with a classifier's tables; return write_report's arguments."""
    class_by_sample = {f"digit{number}": str(number % 3) for number in range(12)}
    # The first two are wrong.
    predicted_by_sample = class_by_sample | {"digit0": "2", "digit1": "2"}
    digits = [
        Sample(name, name, np.full((1, 1, 8, 8), 60 * int(true_class), np.uint8))
        for name, true_class in class_by_sample.items()
    ]
    shared = {"experiment": "net", "label": "class", "data_kind": "scan"}
    scores = _classifier_scores(class_by_sample, predicted_by_sample).assign(**shared)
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


def _classifier_scores(true: dict[str, str], predicted: dict[str, str]) -> pd.DataFrame:
    """Return one row per sample and class, given each sample's true and predicted class."""
    return pd.DataFrame(
        [
            {
                "fold": 0,
                "seed": 0,
                "sample_id": name,
                "patient_id": name,
                "class": class_name,
                "is_true": class_name == true[name],
                "is_called": class_name == predicted[name],
                "probability": 0.8 if class_name == predicted[name] else 0.1,
                "threshold": 0.5,
            }
            for name in true
            for class_name in sorted(set(true.values()))
        ]
    )
