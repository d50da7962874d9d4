"""The documents' rows on restoration, from the published scores of score_restored.py."""

import json
from collections.abc import Iterator
from pathlib import Path

import pandas as pd
from network_runs import NETWORK_SETS, RESTORATION_RUNS

from quorum.metrics.bootstrap import Bootstrap

README_RUN = "denoiser"
_COLUMNS = (
    "Restoration of",
    "Images",
    "Error; in lesions",
    "PSNR, dB (95 % interval)",
    "SSIM",
    "Beats the filter",
    "Training",
)
_RIVALS = {"unchanged": "unchanged", "filtered": "the best filter"}


def restoration_rows(published: Path) -> Iterator[dict[str, object]]:
    """Yield a row for each run, after those of its set's rivals."""
    shown_sets = set()
    for name, run in RESTORATION_RUNS.items():
        folder = published / "networks" / name
        entry = NETWORK_SETS[run.data_set]
        if not folder.is_dir():
            yield dict.fromkeys(_COLUMNS, "") | {
                _COLUMNS[0]: entry["title"],
                "Images": f"`{name}`",
                "Training": "not run",
            }
            continue
        scores = pd.read_csv(folder / "scores.csv")
        if run.data_set not in shown_sets:
            for version, title in _RIVALS.items():
                data_set = "" if run.data_set in shown_sets else entry["title"]
                shown_sets.add(run.data_set)
                yield _row(data_set, title, scores, version, entry["unit"])
        record = json.loads((folder / "run.json").read_text())
        minutes = record["training_cpu_s"] / 60
        num_better = (scores["restored_psnr"] > scores["filtered_psnr"]).sum()
        verdict = f"{num_better} of {len(scores)}"
        if "clean_error" in scores:
            verdict += f"; changes a target by {scores['clean_error'].mean():.1f} {entry['unit']}"
        yield _row("", f"`{name}`", scores, "restored", entry["unit"]) | {
            "Beats the filter": verdict,
            "Training": f"{record['num_steps']:,} steps, {minutes:.1f} CPU minutes",
        }


def readme_rows(published: Path) -> Iterator[dict[str, object]]:
    """Yield the row of the README's table of tasks."""
    for path in published.glob(f"networks/{README_RUN}/scores.csv"):
        scores = pd.read_csv(path)
        title = NETWORK_SETS[RESTORATION_RUNS[README_RUN].data_set]["title"]
        filtered = scores["filtered_psnr"].mean()
        yield {
            "Task": "[Restoration](docs/guides/restoration.md)",
            "Data set": title,
            "Score": f"PSNR {_psnr(scores, 'restored')} dB; the best filter {filtered:.1f}",
            "Published": "",
        }


def _row(
    data_set: str, title: str, scores: pd.DataFrame, version: str, unit: str
) -> dict[str, object]:
    error, in_lesions = scores[[f"{version}_error", f"{version}_lesion_error"]].mean()
    errors = f"{error:.1f}; {in_lesions:.1f} {unit}"
    ssim = f"{scores[f'{version}_ssim'].mean():.3f}"
    cells = (data_set, title, errors, _psnr(scores, version), ssim, "", "")
    return dict(zip(_COLUMNS, cells, strict=True))


def _psnr(scores: pd.DataFrame, version: str) -> str:
    mean = Bootstrap().mean(scores[f"{version}_psnr"], scores["patient"])
    return f"{mean.value:.1f} ({mean.low:.1f}\N{EN DASH}{mean.high:.1f})"
