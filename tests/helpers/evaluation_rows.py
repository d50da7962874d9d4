"""Invented rows of the evaluation's tables, for tests of the report."""

from collections import defaultdict
from collections.abc import Sequence

import numpy as np

from quorum.core.tables import Row
from quorum.data.samples.shards import SampleSet


def evaluation_rows(
    cubes: SampleSet, experiments: Sequence[str], num_scored: int
) -> dict[str, list[Row]]:
    """Return invented results of experiments on the first `num_scored` cubes, by table."""
    generator = np.random.default_rng(1)
    tables = defaultdict(list)
    for experiment in experiments:
        shared = {
            "experiment": experiment,
            "part": "cross_validation",
            "data_kind": cubes.data_kind,
            "num_samples": num_scored,
            "num_patients": num_scored // 2,
        }
        rows_by_table = {
            "fifth_reader": _fifth_reader_rows(cubes.data_kind),
            "by_group": _by_group_rows(),
            "performance": [
                {"characteristic": "sex", "level": "F", "value": 0.8, "low": 0.7, "high": 0.9}
            ],
            "sample_results": _sample_result_rows(cubes, generator.uniform(0.0, 0.9, num_scored)),
        }
        for name, rows in rows_by_table.items():
            tables[name] += [shared | row for row in rows]
    tables["sample_results"].sort(key=lambda row: (row["experiment"], row["consensus_iou"]))
    return dict(tables)


def _fifth_reader_rows(data_kind: str) -> list[Row]:
    """Return a passed test for each endpoint. Only whole scans get a verdict."""
    has_verdict = data_kind == "scan"
    return [
        {
            "endpoint": endpoint,
            "num_seeds": 3,
            "model": 0.8,
            "reader": 0.81,
            "difference": -0.01,
            "low": -0.025,
            "high": 0.005,
            "margin": 0.03,
            "question": "size" if endpoint == "volume" else "overlap",
            "answer": "not_inferior" if has_verdict else "none",
            "num_readers": 4,
            "plan_sha256": "ab" * 32,
            "num_resamples": 2000,
            "verdict": "not_inferior" if has_verdict else "none",
            "no_verdict_reason": None if has_verdict else f"{data_kind} <images>",
        }
        for endpoint in ("others", "readers", "volume")
    ]


def _by_group_rows() -> list[Row]:
    """Return three levels of two subgroups; the model falls behind from level to level."""
    return [
        {
            "group": group,
            "level": level,
            "level_order": order,
            "model_dice": 0.8,
            "reader_dice": 0.81,
            "difference": -0.01 * order,
            "low": -0.05,
            "high": 0.03,
            "consensus_dice": 0.82,
            "hit_rate": 1.0,
        }
        for group in ("diameter_mm", "texture")
        for order, level in enumerate(("up to 8", "8 to 15", "over 15"))
    ]


def _sample_result_rows(cubes: SampleSet, ious: np.ndarray) -> list[Row]:
    """Return a row for each of the first cubes, whose measures follow from its IoU in `ious`."""
    return [
        {
            "sample_id": cubes.sample_id[index],
            "patient_id": cubes.patient_id[index],
            "diameter_mm": float(cubes.columns["diameter_mm"][index]),
            "place": index + 1,
            "is_failure": iou < 0.1,
            "consensus_iou": iou,
            "consensus_dice": 2 * iou / (1 + iou),
            "difference": iou - 0.6,
            "pair_dice": 0.9 - iou / 5,
        }
        for index, iou in enumerate(ious.tolist())
    ]
