"""Count the warnings about cut-off, missing and implausible structures in held-out cases.

    make benchmark SETS=my_sets RUNS="btcv_budget1_seed0 acdc_budget1_seed0"
    python tests/bench/count_size_warnings.py build/benchmark/runs/{btcv,acdc}_budget1_seed0

A warning counts as false unless the structure's Dice in that case is below 0.5.
"""

import argparse
from pathlib import Path

import pandas as pd

MIN_DICE = 0.5


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runs", type=Path, nargs="+", help="folders of the benchmark's runs")
    for run in parser.parse_args().runs:
        rows = scored_structures(run)
        is_warned = rows["warning"].notna()
        is_poor = rows["dice"] < MIN_DICE
        false = rows[is_warned & ~is_poor]
        print(
            f"{run.name}: {false['image'].nunique()} of {rows['image'].nunique()} cases have a "
            f"false warning; {(is_warned & is_poor).sum()} of {is_poor.sum()} poor masks have a "
            f"warning; the mean Dice is {rows['dice'].mean():.3f}"
        )
        if is_warned.any():
            print(rows.loc[is_warned, ["image", "structure", "warning", "volume_ml", "dice"]])


def scored_structures(run: Path) -> pd.DataFrame:
    """Return structures.csv with each row's Dice. It is nan if both masks are empty."""
    structures = pd.read_csv(run / "predictions/structures.csv")
    scores = pd.read_csv(run / "scores.csv")
    scores = scores.rename(columns={"case": "image", "label": "value", "value": "dice"})
    rows = structures.merge(scores, on=["image", "value"], how="left")
    is_invented = rows["dice"].isna() & (rows["num_voxels"] > 0)
    return rows.assign(dice=rows["dice"].mask(is_invented, 0))


if __name__ == "__main__":
    main()
