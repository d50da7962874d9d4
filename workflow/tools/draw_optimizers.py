"""Draw the optimisers' Dice against their steps, from the table in benchmarks.md."""

import io
import re
from pathlib import Path

import matplotlib
import pandas as pd
from matplotlib.figure import Figure

DOCS = Path(__file__).resolve().parents[2] / "docs"
_TABLE = re.compile(r"^\| Held-out Dice \| Steps \|.*\n(?:\|.*\n)+", re.MULTILINE)


def read_curves() -> pd.DataFrame:
    """Return the hippocampi's Dice, with a row per number of steps and a column per recipe."""
    (markdown,) = _TABLE.findall((DOCS / "explanations/benchmarks.md").read_text(encoding="utf-8"))
    unpadded = re.sub(r" *\| *", "|", markdown)
    table = pd.read_csv(io.StringIO(unpadded), sep="|", skiprows=[1], thousands=",")
    sets = table.pop("Held-out Dice").ffill()
    return table[sets.str.contains("hippocampi")].set_index("Steps").dropna(axis=1, how="all")


def main() -> None:
    """Write docs/images/optimizers.svg."""
    curves = read_curves()
    figure = Figure(figsize=(6, 3.5), layout="constrained")
    axes = figure.subplots()
    axes.semilogx(curves, "o-", label=curves.columns)
    axes.set_xticks(curves.index, [f"{steps:,}" for steps in curves.index])
    axes.minorticks_off()
    axes.set(xlabel="length of the training, in steps", ylabel="held-out Dice")
    axes.set_title("Hippocampi at 2 mm, on a CPU, with one seed")
    axes.legend(frameon=False, reverse=True)
    with matplotlib.rc_context({"svg.hashsalt": "", "svg.fonttype": "none"}):
        figure.savefig(DOCS / "images/optimizers.svg", metadata={"Date": None})


if __name__ == "__main__":
    main()
