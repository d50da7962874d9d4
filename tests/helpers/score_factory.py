"""Tables of scores with known differences, for tests that compare experiments.

scores = make_scores("unet", nodules=4, lift=0.1)  # two nodules per patient, four readers
"""

from collections.abc import Iterable
from pathlib import Path

import numpy as np
import pandas as pd
import yaml

from quorum.core.paths import CONFIG
from quorum.core.tables import write_table
from scripts.evaluate.freeze_plan import freeze_plan

ANALYSIS_PLAN = CONFIG / "analysis_plan.yaml"

_RUN_COLUMNS = ["experiment", "fold", "seed", "part", "data_kind"]
_DICE_COLUMNS = ["subject", "reference", "offset_mm", "dice"]


def make_scores(
    experiment: str = "unet", seed: int = 0, fold: int = 0, nodules: int = 4, lift: float = 0.1
) -> pd.DataFrame:
    """Return one run's table `scores` for a number of `nodules`, two per patient.

    Against the other readers, the model's Dice exceeds each left-out reader's by `lift`. The level
    of Dice varies a little between nodules; all other measures but IoU are constants.
    """
    rows = [
        (*row, f"nodule{fold}{number}", f"patient{fold}{number // 2}")
        for number in range(nodules)
        for row in _dice_rows(0.7 + 0.02 * (number % 4), lift)
    ]
    scores = pd.DataFrame(rows, columns=[*_DICE_COLUMNS, "sample_id", "patient_id"])
    return scores.assign(
        experiment=experiment,
        fold=fold,
        seed=seed,
        part=f"fold{fold}",
        data_kind="cut_out",
        structure="nodule",
        iou=scores["dice"] / (2 - scores["dice"]),
        is_hit=True,
        hd95_mm=1.5,
        hd95_pooled_mm=1.4,
        assd_mm=0.5,
        surface_dice_1mm=0.9,
        surface_dice_readers=0.8,
        readers_distance_mm=0.6,
        baseline_dice=np.nan,
        center_distance_mm=1.0,
        volume_error_mm3=-10.0,
        absolute_volume_error_mm3=10.0,
        volume_error_share=-0.09,
        volume_mm3=100.0,
        is_empty=False,
        is_penalized=False,
        is_truncated=False,
        diameter_mm=9.0,
    )


def make_distributions(scores: pd.DataFrame) -> pd.DataFrame:
    """Return a table `distributions` that matches these scores."""
    samples = scores[[*_RUN_COLUMNS, "sample_id", "patient_id", "structure", "is_truncated"]]
    return samples.drop_duplicates().assign(
        band_mm=5.0,
        num_band_voxels=100,
        brier_band=0.02,
        bias_band=0.01,
        sample_source="threshold",
        num_samples=1,
        num_readers=4,
        ged_squared=0.4,
        ged_squared_distinct=np.nan,
        samples_diversity=np.nan,
        readers_diversity=0.35,
    )


def make_calibration(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the table `calibration` for the run of these scores, in ten bins of probability.

    The five lowest bins have ten voxels each, which half of the readers segmented.
    """
    bins = np.arange(10)
    return pd.DataFrame(
        {
            **scores[_RUN_COLUMNS].iloc[0],
            "bin": bins,
            "bin_low": bins / 10,
            "bin_high": (bins + 1) / 10,
            "num_voxels": np.where(bins < 5, 10, 0),
            "mean_probability": bins / 10,
            "mean_share": 0.5,
        }
    )


def write_runs(
    folder: Path, table: str, runs: Iterable[pd.DataFrame], name: str | None = None
) -> list[Path]:
    """Write each run's rows of a table to `<name or table><number>.csv`; return the paths."""
    paths = []
    for number, rows in enumerate(runs):
        paths.append(folder / f"{name or table}{number}.csv")
        write_table(rows, paths[-1], table)
    return paths


def changed_plan(folder: Path, **changes) -> Path:
    """Write the analysis plan with some changes, and return its path."""
    path = folder / "plan.yaml"
    content = yaml.safe_load(ANALYSIS_PLAN.read_text(encoding="utf-8"))
    path.write_text(yaml.safe_dump(content | changes), encoding="utf-8")
    return path


def freeze(folder: Path, plan: Path = ANALYSIS_PLAN, network: str = "") -> Path:
    """Freeze an analysis plan into a folder, beside its access log; return the frozen file."""
    frozen = folder / "plan.json"
    freeze_plan(
        analysis_plan=plan,
        network=network,
        access_log=folder / "test_set_accesses",
        out_plan=frozen,
    )
    return frozen


def _dice_rows(base: float, lift: float) -> list[tuple[str, str, float, float]]:
    """Return a nodule's `_DICE_COLUMNS`, all near `base`; the model beats each reader by `lift`.

    The reference `others2` stands for the readers other than `reader2`.
    """
    rows = [("model", "consensus", 0.0, base + 0.15), ("model", "consensus", 8.0, base - 0.1)]
    for reader in range(1, 5):
        rows.append(("model", f"others{reader}", 0.0, base + lift + 0.01 * reader))
        rows.append((f"reader{reader}", f"others{reader}", 0.0, base + 0.01 * reader))
        rows.append(("model", f"reader{reader}", 0.0, base))
    for first, second in ((1, 2), (1, 3), (2, 3)):
        rows.append((f"reader{first}", f"reader{second}", 0.0, base - 0.05))
    return rows
